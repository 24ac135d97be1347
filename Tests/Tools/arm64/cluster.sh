# shellcheck shell=bash disable=SC2154
# The network and the two nodes, for `play`. One network namespace has the switch, the client, and QEMU with the node
# arm64. The node amd64 runs on this machine's kernel, in namespaces of its own.

virtual_address=192.0.2.200
declare -A address_of=([client]=192.0.2.1 [arm64]=192.0.2.201 [amd64]=192.0.2.202)
declare -A process_of=()
lan=vipd-arm64-$$-lan
amd64_namespace=vipd-arm64-$$-amd64

# Each port of the switch is named like its node.
make_network() {
  ip netns add "$lan"
  ip netns add "$amd64_namespace"
  ip -netns "$lan" -batch - <<COMMANDS
link add switch address 02:00:00:00:00:01 up type bridge
address add ${address_of[client]}/24 dev switch
tuntap add arm64 mode tap
link add amd64 type veth peer eth0 netns $amd64_namespace
COMMANDS
}

plug_in() {
  ip -netns "$lan" link set "$1" master switch up
}

# The processor is that of a Raspberry Pi 5. With norandmaps, each new process can use the code that the emulator has
# translated for the last one. Health checks time out unless the emulator gets a whole core when it needs one, so it
# has real-time priority.
boot_arm64() {
  plug_in arm64
  ip netns exec "$lan" chrt --rr 1 \
    qemu-system-aarch64 -machine virt -cpu cortex-a76 -m 1G -nodefaults -display none -no-reboot \
    -serial stdio -netdev tap,id=lan,ifname=arm64,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile= \
    -kernel "$nodes/kernel" -initrd "$nodes/initramfs" \
    -append "console=ttyAMA0 quiet panic=-1 mitigations=off norandmaps cryptomgr.notests -- ${address_of[arm64]}" \
    >>"$nodes/arm64.log" 2>&1 &
  process_of[arm64]=$!
}

boot_amd64() {
  ip -netns "$amd64_namespace" address flush dev eth0
  plug_in amd64
  ip netns exec "$amd64_namespace" unshare --mount --pid --kill-child --root "$nodes/amd64" \
    /init "${address_of[amd64]}" >>"$nodes/amd64.log" 2>&1 &
  process_of[amd64]=$!
}

end_process() {
  kill -KILL "${process_of[$1]}" || true
  wait "${process_of[$1]}" || true
  unset "process_of[$1]"
} 2>/dev/null

# The cable goes first, so that neither a helper nor the kernel can send anything more.
cut_power() {
  ip -netns "$lan" link set "$1" down
  end_process "$1"
}

http() {
  nsenter --net="/run/netns/$lan" curl --disable --silent --noproxy '*' "$@"
}

# on NODE COMMAND…: prints the command's output, and fails if the command does.
on() {
  http --show-error --fail-with-body --max-time 30 --data-binary "${*:2}" "http://${address_of[$1]}:8000/cgi-bin/run"
}

# Starts about ten requests a second, without waiting for earlier ones. It prints a line when one ends: its number, and
# the node that answered or `failed`.
run_client() {
  local number=0
  while sleep 0.1; do
    number=$((number + 1))
    echo "$number $(http --fail --max-time 1 "http://$virtual_address/" || echo failed)" &
  done
}

start_client() {
  run_client >>"$nodes/client.log" 2>&1 &
  process_of[client]=$!
}

remove_cluster() {
  local name
  for name in "${!process_of[@]}"; do end_process "$name"; done
  ip netns delete "$lan"
  ip netns delete "$amd64_namespace"
}
