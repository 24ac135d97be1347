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
    settling_time: 2m
  tasks:
    # A cluster that is new or degraded cannot become ready after each node, and the play may be its repair.
    - name: Find out whether the cluster is ready
      ansible.builtin.shell: vipctl status && vipctl wait --timeout 15s
      register: before
      changed_when: false
      failed_when: false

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
        - name: Reload, which refuses a file that makes things worse
          ansible.builtin.command: vipctl reload --json
          register: reload
          changed_when: reload.rc == 0 and (reload.stdout | from_json).verdict != "unchanged"

        # With a new or removed address, the cluster cannot become ready until all nodes have the file.
        - name: Wait until the next node may be changed
          ansible.builtin.command: vipctl wait --timeout {{ settling_time }}
          vars:
            address_changes: "{{ (reload.stdout | from_json).changes | select('match', '(added|removed) [0-9a-f:.]+/') | list }}"
          when: before.rc == 0 and address_changes | length == 0
          changed_when: false

      # Without the rollback, the next play would find no change on this node, and break the next one.
      rescue:
        - name: Restore the previous cluster file
          ansible.builtin.copy: {content: "{{ previous.content | b64decode }}", dest: /etc/vipd/vipd.yaml, group: vipd, mode: "0640"}
          when: previous.content is defined
          diff: false

        - name: Apply the previous cluster file
          ansible.builtin.command: vipctl reload --force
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
