# Installs or upgrades vipd, and distributes the cluster file vipd.yaml, on one node at a time. The first failure stops the play, so
# the other nodes stay unchanged. Put the package, vipd.yaml, and the cluster key next to this file. Generate the key only once:
#
#   (umask 077 && openssl rand -hex 32 >key)
#   ansible-playbook --inventory swarm1,swarm2,swarm3 --extra-vars package=vipd_0.15.0_amd64.deb playbook.yml
- name: Compare the cluster keys
  hosts: all
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the node's cluster key, if it has one
      ansible.builtin.slurp: {src: /etc/vipd/key}
      register: present_key
      failed_when: false
      no_log: true

    - name: Stop if that is another key
      ansible.builtin.fail: {msg: "This node has another cluster key. Copy its /etc/vipd/key next to the playbook."}
      when: present_key.content is defined and present_key.content | b64decode | trim != lookup("file", "key") | trim

- name: Set up vipd
  hosts: all
  become: true
  serial: 1
  any_errors_fatal: true
  vars:
    settling_time: 2m
  tasks:
    # A cluster that is new or degraded cannot become ready after each node, and the play may be its repair.
    - name: Let all nodes repeat their checks, and read their files
      ansible.builtin.command: vipctl wait --timeout 3s
      check_mode: false
      changed_when: false
      failed_when: false

    - name: Read the status, unless vipd is not installed or not running
      ansible.builtin.shell: vipctl status --json
      register: before
      check_mode: false
      changed_when: false
      failed_when: before.rc not in [0, 127] and "is vipd running" not in before.stderr

    - name: Find out whether the cluster is ready
      ansible.builtin.set_fact:
        was_ready: >-
          {{ before.rc == 0 and status.health.healthy and status.summary.addresses | rejectattr("ready") | list == []
          and status.summary.addresses | rejectattr("state", "in", ["held", "healthy", "reachable"]) | list == []
          and status.nodes | selectattr("alive") | rejectattr("node", "eq", status.node)
          | selectattr("report.restart_obstacle", "defined") | list == [] }}
      vars:
        status: "{{ before.stdout | default('{}', true) | from_json }}"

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

    - name: Copy the cluster key, unless the node has it
      ansible.builtin.copy: {src: key, dest: /etc/vipd/key, owner: vipd, group: vipd, mode: "0600", force: false}
      diff: false

    - name: Read the present cluster file, if there is one
      ansible.builtin.slurp: {src: /etc/vipd/vipd.yaml}
      register: previous
      failed_when: false
      no_log: true

    - name: Find out whether that file is in effect
      ansible.builtin.command: vipctl reload --dry-run
      register: in_effect
      failed_when: false
      changed_when: false

    - name: Check the cluster file, and copy it
      ansible.builtin.copy: {src: vipd.yaml, dest: /etc/vipd/vipd.yaml, group: vipd, mode: "0640", validate: vipctl check %s}
      diff: false

    - name: Start vipd
      ansible.builtin.systemd: {name: vipd, state: started, enabled: true}

    - name: Apply the cluster file, or roll it back
      when: not ansible_check_mode
      block:
        # Always reload, because an earlier play may have stopped between the copy and the reload.
        - name: Reload, which refuses a file that makes things worse
          ansible.builtin.command: vipctl reload --json
          register: reload
          changed_when: reload.rc == 0 and (reload.stdout | from_json).verdict != "unchanged"

        # With a new or removed address, the cluster cannot become ready until all nodes have the file.
        - name: Wait until the next node may be changed
          ansible.builtin.command: vipctl wait --timeout {{ settling_time }}
          vars:
            address_changes: "{{ (reload.stdout | from_json).changes | select('match', '(added|removed) [0-9a-f:.]+/') | list }}"
          when: was_ready and address_changes | length == 0
          changed_when: false

      # Without the rollback, the next play would find no change on this node, and break the next one.
      rescue:
        - name: Restore the previous cluster file
          ansible.builtin.copy: {content: "{{ previous.content | b64decode }}", dest: /etc/vipd/vipd.yaml, group: vipd, mode: "0640"}
          when: previous.content is defined
          diff: false

        # A refused reload has changed nothing, and a file that was not in effect may be one that vipd has refused.
        - name: Put the previous cluster file back into effect
          ansible.builtin.command: vipctl reload --force
          when: reload.rc == 0 and in_effect.rc == 0
          changed_when: true

        - name: Stop the play
          ansible.builtin.fail:
            msg: >-
              The new cluster file has failed, as shown above. This node has its previous file on disk, if it had one.
              {{ "It still runs the new file, because the previous one was not in effect." if reload.rc == 0 and in_effect.rc != 0 else "" }}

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
