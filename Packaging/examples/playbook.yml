# Installs or upgrades vipd, and distributes the cluster file vipd.yaml, on one node at a time. The first failure stops the play, so
# the other nodes stay unchanged. Put the package, vipd.yaml, and the cluster key next to this file. Generate the key only once:
#
#   (umask 077 && openssl rand -hex 32 >key)
#   ansible-playbook --inventory swarm1,swarm2,swarm3 --extra-vars package=vipd_0.12.0_amd64.deb playbook.yml
- name: Set up vipd
  hosts: all
  become: true
  serial: 1
  any_errors_fatal: true
  vars:
    old_status: "{{ before.stdout | default('{}', true) | from_json }}"
    new_status: "{{ after.stdout | default('{}', true) | from_json }}"
    # The hooks that fail now, and did not before. An error begins with `notify PROGRAM: `, `METHOD HOST: `, or a helper's name.
    # The comparison ignores quoted output, and the quotation marks around HOST, which older versions lack.
    # The repair of an outage changes roles, and so runs hooks that may have been broken all along. Those do not count.
    broken_hooks: >-
      {%- set name = '(?:^|; (?=notify |[A-Z]+ ))(.+?(?:: |$))' -%}
      {%- set noise = '(?<![A-Z] )“.*?”|[“”]' -%}
      {%- set is_repair = hostvars[ansible_play_hosts_all | first].was_critical -%}
      {%- for new in new_status.hooks | default([]) -%}
        {%- set old = old_status.hooks | default([]) | selectattr('virtual_router', '==', new.virtual_router) | first | default({}) -%}
        {%- set is_excused = is_repair and old and old.role != new.role -%}
        {%- set old_errors = [old.get('failure'), old.get('warning')] | select | join('; ') | regex_replace(noise, '') -%}
        {%- set new_errors = [new.get('failure'), new.get('warning')] | select | join('; ') | regex_replace(noise, '') -%}
        {%- for hook in new_errors | regex_findall(name) | unique if not is_excused -%}
          {%- if new_errors.count(hook) > old_errors.count(hook) %} {{ hook.rstrip(': ') }} ({{ new.virtual_router }}){% endif -%}
        {%- endfor -%}
      {%- endfor -%}
  tasks:
    # This comes before an upgrade, whose restart makes vipd forget a failed script.
    - name: Read the status, if vipd runs, once its hooks have a result
      ansible.builtin.command: vipctl status --json
      register: before
      until: not old_status.hooks | default([]) | rejectattr('done') | rejectattr('failure', 'defined') | selectattr('since_seconds', '<', 60) | list
      retries: 60
      delay: 2
      changed_when: false
      failed_when: false

    - name: Remember whether there is an outage
      ansible.builtin.set_fact: {was_critical: "{{ old_status.summary.level | default('') == 'critical' }}"}

    - name: Copy the package
      ansible.builtin.copy: {src: "{{ package }}", dest: "/var/cache/{{ package | basename }}", mode: "0644"}

    - name: Install what the package recommends, which Ansible's apt module leaves out for a file
      ansible.builtin.apt: {name: [libnftables1, ca-certificates], update_cache: true, cache_valid_time: 86400}
      when: ansible_facts.os_family == "Debian"

    - name: Install the package on Debian and Ubuntu
      ansible.builtin.apt: {deb: "/var/cache/{{ package | basename }}"}
      when: ansible_facts.os_family == "Debian"

    - name: Install the package on the RHEL family
      ansible.builtin.dnf: {name: "/var/cache/{{ package | basename }}", disable_gpg_check: true}
      when: ansible_facts.os_family == "RedHat"

    - name: Copy the cluster key
      ansible.builtin.copy: {src: key, dest: /etc/vipd/key, owner: vipd, group: vipd, mode: "0600"}
      diff: false

    - name: Read the present cluster file, if there is one
      ansible.builtin.slurp: {src: /etc/vipd/vipd.yaml}
      register: previous
      failed_when: false
      no_log: true

    - name: Check the cluster file, and copy it
      ansible.builtin.copy: {src: vipd.yaml, dest: /etc/vipd/vipd.yaml, group: vipd, mode: "0640", validate: vipctl check %s}

    - name: Start vipd
      ansible.builtin.systemd: {name: vipd, state: started, enabled: true}

    - name: Apply the cluster file, or roll it back
      when: not ansible_check_mode
      block:
        # Always reload, because an earlier play may have stopped between the copy and the reload.
        - name: Reload, and fail if that breaks a health check
          ansible.builtin.command: vipctl reload
          register: reload
          changed_when: "'no virtual router changed' not in reload.stdout"
          failed_when: reload.rc != 0 or ' now fails' in reload.stdout

        - name: Wait up to a minute for the hooks
          ansible.builtin.command: vipctl status --json
          when: before.rc == 0
          register: after
          until: broken_hooks is truthy or not new_status.hooks | default([]) | rejectattr('done') | selectattr('since_seconds', '<', 60) | list
          retries: 60
          delay: 2
          changed_when: false

        - name: Fail if the change has broken a hook
          ansible.builtin.fail: {msg: "These hooks now fail:{{ broken_hooks }}. See vipd's log."}
          when: broken_hooks is truthy

      # Without the rollback, the next play would find no change on this node, and break the next one.
      rescue:
        - name: Restore the previous cluster file
          ansible.builtin.copy: {content: "{{ previous.content | b64decode }}", dest: /etc/vipd/vipd.yaml, group: vipd, mode: "0640"}
          when: previous.content is defined
          diff: false

        - name: Apply the previous cluster file
          ansible.builtin.command: vipctl reload
          when: previous.content is defined
          changed_when: true

        - name: Stop the play
          ansible.builtin.fail: {msg: "The new cluster file has failed, as shown above. This node has its previous file, if it had one."}

    # Only after the last node, because a repair may have to reach all of them.
    - name: Fail if the cluster stays CRITICAL
      ansible.builtin.command: vipctl probe
      when: inventory_hostname == ansible_play_hosts_all | last and not ansible_check_mode
      register: probe
      until: probe.rc in [0, 1]
      retries: 12
      delay: 5
      changed_when: false
      failed_when: probe.rc not in [0, 1]
