import Glibc
import Repository
import TestTraits
import Testbed
import Testing
import TextOutput

/// The contents of the packages, and the results of lintian and similar tools.
@Suite("Packages", .secondTier, .runsClusters)
struct PackageContentsTests {
  private static let image = "\(Repository.root)/.build/image/files.tar"

  /// The files that every host gets.
  private static let files = [
    "/usr/sbin/vipd", "/usr/bin/vipctl", "/usr/lib/sysusers.d/vipd.conf",
    "/usr/lib/sysctl.d/60-vipd.conf", "/usr/share/doc/vipd/examples/swarm.yaml",
    "/usr/share/doc/vipd/examples/playbook.yml", "/usr/share/doc/vipd/guides/Troubleshooting.md",
    "/usr/share/doc/vipd/README.md", "/usr/share/doc/vipd/CHANGELOG.md",
    "/usr/share/vipd/monitoring/vipd.rules.yml", "/usr/share/vipd/monitoring/grafana-dashboard.json",
    "/usr/share/bash-completion/completions/vipctl", "/usr/share/fish/vendor_completions.d/vipctl.fish",
    "/usr/share/man/man8/vipd.8.gz", "/usr/share/man/man1/vipctl.1.gz", "/usr/share/man/man5/vipd.yaml.5.gz",
    "/usr/share/man/man1/vipctl-status.1.gz", "/usr/share/man/man1/vipctl-check.1.gz",
    "/usr/share/man/man1/vipctl-history.1.gz",
    "/usr/share/man/man1/vipctl-doctor.1.gz",
    "/usr/share/man/man1/vipctl-convert.1.gz", "/usr/share/man/man1/vipctl-explain.1.gz",
  ]

  @Test("The Debian package has all files, and lintian finds no error")
  func debian() throws {
    let package = try Packages.find(".deb")
    let list = try output("dpkg-deb", "--fsys-tarfile", package, through: "tar -t")
    for file in Self.files + ["/usr/share/zsh/vendor-completions/_vipctl"] {
      #expect(list.contains(".\(file)\n"), "\(file)")
    }
    #expect(list.contains("/systemd/system/vipd.service\n"))
    #expect(try output("dpkg-deb", "--contents", package).contains("./usr/bin/vipctl -> ../sbin/vipd\n"))
    let fields = try output("dpkg-deb", "--field", package)
    for library in ["libcap2", "libnl-3-200", "libnl-route-3-200", "libyaml-0-2", "libssl3"] {
      #expect(fields.contains(library))
    }
    let verdict = try output("lintian", "--allow-root", "--fail-on", "error", package)
    #expect(!verdict.contains("\nE: ") && !verdict.hasPrefix("E: "), "\(verdict)")
  }

  @Test("The RPM package has all files, and depends on the libraries by their sonames")
  func rpm() throws {
    let package = try Packages.find(".rpm")
    let list = try output("rpm", "--query", "--list", "--package", package)
    for file in Self.files + [
      "/usr/lib/systemd/system/vipd.service", "/usr/share/zsh/site-functions/_vipctl", "/etc/vipd",
    ] {
      #expect(list.contains("\(file)\n") || list.contains("\(file.dropLast(3))\n"), "\(file)")
    }
    let needs = try output("rpm", "--query", "--requires", "--package", package)
    for library in ["libnl-route-3.so.200", "libcap.so.2", "libyaml-0.so.2", "libssl.so.3"] {
      #expect(needs.contains(library))
    }
    let version = try output("rpm", "--query", "--queryformat", "%{VERSION}", "--package", package)
    let debian = try output("dpkg-deb", "--field", try Packages.find(".deb"), "Version")
    #expect(debian == "\(version)\n", "both packages must have the same version")
  }

  @Test(
    "A package has the whole manual, each page that a program cites, and no dead link", arguments: [".deb", ".rpm"])
  func documentation(ending: String) throws {
    let package = try Packages.find(ending).shellWord
    let archive = ending == ".deb" ? "dpkg-deb --fsys-tarfile \(package)" : "cat \(package) | rpm2archive - | gunzip"
    let problems = try shell(
      #"""
      set -e
      root=$(mktemp -d)
      trap 'rm -rf "$root"' EXIT
      \#(archive) | tar -x -C "$root"
      manual=$root/usr/share/doc/vipd
      cd \#(Repository.root.shellWord)
      for file in $(find Packaging/Documentation -type f -printf '%P\n'); do
        [ -s "$manual/$file" ] || echo "$file is not installed"
      done
      for name in $(grep -rhv --include='*.swift' '^ *//' Sources | grep -oE '\b[A-Z][A-Za-z]+\.md\b'); do
        [ -n "$(find "$manual" -name "$name")" ] || echo "a program cites $name, which is not installed"
      done
      cd "$manual"
      for page in $(find . -name '*.md'); do
        for target in $(grep -oP '(\]\(|src=")(?!https://)\K[^)"#\s]+' "$page"); do
          [ -e "${page%/*}/$target" ] || echo "$page: the link to $target is dead"
        done
      done
      """#)
    #expect(problems.isEmpty, "\(problems)")
  }

  @Test("Both packages and the image have the licenses and notices of the toolchain and of every dependency")
  func notices() throws {
    let extraction = "tar -xO ./usr/share/doc/vipd/THIRD-PARTY-NOTICES"
    let notices = try output("dpkg-deb", "--fsys-tarfile", Packages.find(".deb"), through: extraction)
    #expect(try output("cat", Packages.find(".rpm"), through: "rpm2archive - | gunzip | \(extraction)") == notices)
    #expect(try output("cat", Self.image, through: extraction) == notices)

    let checkouts = "\(Repository.root)/.build/quick/checkouts"
    let files = try shell("cd \(checkouts.shellWord) && find * -name 'LICENSE*' -o -name 'NOTICE*'").split(
      separator: "\n")
    #expect(files.contains("swift-nio/Sources/CNIOLLHTTP/LICENSE") && files.contains("swift-log/NOTICE.txt"))
    let missing = try files.filter { file in
      try !notices.contains("\(file) ========\n\n" + output("cat", "\(checkouts)/\(file)"))
    }
    #expect(missing == [])
    #expect(notices.contains(/Foundation =+\s+Apache License/))
  }

  @Test("The image has Debian's license texts, and the copyright file of each package that it has a file of")
  func imageCopyrights() throws {
    let files = try output("tar", "-tvf", Self.image, through: "awk '/^-/ && $3 > 0 { print $6 }'").split(
      separator: "\n")
    var packages = ["busybox-static", "ca-certificates"]
    for library in files where library.hasPrefix("./lib/") {
      let lists = "\(Repository.root)/.build/image-libraries/contents"
      packages.append(try shell("cd \(lists.shellWord) && grep -lxF ./usr\(library.dropFirst()) * | tr -d '\\n'"))
    }
    #expect(packages.contains("libstdc++6"), "its copyright file is behind a link")
    let copyrights = files.compactMap { $0.wholeMatch(of: #/\./usr/share/doc/(.+)/copyright/#) }.map { String($0.1) }
    #expect(Set(copyrights) == Set(packages))
    #expect(files.contains("./usr/share/common-licenses/GPL-2"))
  }

  @Test("The RPM requires only what RHEL 9 has")
  func rpmRequirements() throws {
    let names = [
      "/bin/sh", "systemd", "util-linux", "shadow-utils", "rpmlib", "rtld", "ld-linux-x86-64.so.2",
      "ld-linux-aarch64.so.1",
      "libc.so.6", "libm.so.6", "libgcc_s.so.1", "libstdc++.so.6", "libcap.so.2", "libnl-3.so.200",
      "libnl-route-3.so.200",
      "libyaml-0.so.2", "libssl.so.3", "libcrypto.so.3",
    ]
    let needs = try output("rpm", "--query", "--requires", "--package", try Packages.find(".rpm"))
    let unknown = needs.split(separator: "\n").filter { line in !names.contains(String(line.prefix { $0 != "(" })) }
    #expect(unknown.isEmpty)

    // From glibc 2.38 on, the linker chooses newer versions of old functions. Such a machine cannot build for RHEL 9.
    guard try numbers(in: shell("getconf GNU_LIBC_VERSION")).lexicographicallyPrecedes([2, 38]) else { return }
    let newest = [
      "GLIBC": [2, 34], "GLIBCXX": [3, 4, 29], "CXXABI": [1, 3, 13], "GCC": [7, 0, 0], "OPENSSL": [3, 0, 0],
    ]
    let versions = needs.matches(of: /\.so\.\d+\((\w+)_([0-9.]+)\)/).map(\.output)
    let tooNew = versions.filter { _, library, version in
      newest[String(library), default: []].lexicographicallyPrecedes(numbers(in: String(version)))
    }
    #expect(!versions.isEmpty && tooNew.map(\.0) == [])
  }

  @Test("The programs' code uses no function that came after glibc 2.34")
  func glibcSymbols() throws {
    // `0000000000099a40 g DF .text 0000000000000025 (GLIBC_2.2.5) name`, a line for each version of a symbol.
    let table = try shell("objdump -T $(ldd \(Programs.beside("vipd").shellWord) | grep -oE '/\\S+/lib[cm]\\.so\\.6')")
    let all = table.matches(of: /GLIBC_([0-9.]+)\)?\s+(\w+)/).map {
      (name: $0.output.2, version: numbers(in: String($0.output.1)))
    }
    let old = Set(all.filter { ![2, 34].lexicographicallyPrecedes($0.version) }.map(\.name))
    // Newer headers turn `strtol` into `__isoc23_strtol`.
    let new = Set(all.map(\.name)).subtracting(old).filter { !$0.hasPrefix("__isoc23_") }
    // The linker's list has the object files of all modules, including those of the dependencies.
    let list = "\(Repository.root)/.build/shipped/release/vipd.product/Objects.LinkFileList"
    try #require(shell("cat \(list)").contains("/ControlTool.build/"))
    let used = Set(try shell("xargs nm --undefined-only --format just-symbols <\(list)").split(separator: "\n"))
    try #require(used.contains("setresuid") && old.contains("setresuid"))
    #expect(used.intersection(new) == [])
  }

  /// "glibc 2.36" has the numbers 2 and 36.
  private func numbers(in version: String) -> [Int] { version.split { !$0.isNumber }.compactMap { Int($0) } }

  @Test(
    "systemd accepts the units, and rates their exposure as low",
    arguments: ["vipd": 2.0, "vipd-checks@": 4.3, "vipd-docker@": 1.0, "vipd-requests@": 1.6])
  func unit(_ name: String, _ limit: Double) throws {
    let unit = "\(Repository.root)/Systemd/\(name).service"
    // The programs are not installed on this machine, so warnings about missing programs are ignored.
    let warnings = try shell("systemd-analyze verify --man=no \(unit) 2>&1 || true").split(separator: "\n").filter {
      !$0.contains("is not executable")
    }
    #expect(warnings.isEmpty, "\(warnings)")
    let analysis = try shell("systemd-analyze security --offline=yes --no-pager \(unit)")
    let exposure = try #require(analysis.firstMatch(of: /exposure level for \S+: ([0-9.]+)/)?.output.1)
    #expect(try #require(Double(exposure)) <= limit)
  }

  @Test("man(1) shows the manual pages without a warning")
  func manual() throws {
    let pages = try shell(
      """
      set -e
      directory=$(mktemp -d)
      trap 'rm -rf "$directory"' EXIT
      dpkg-deb --extract \(Packages.find(".deb")) "$directory"
      for page in "$directory"/usr/share/man/man*/*.gz; do
        gunzip --keep "$page"
        warnings=$(LC_ALL=C.UTF-8 MANWIDTH=100 man --warnings --encoding=UTF-8 --local-file "${page%.gz}" 2>&1 >/dev/null)
        [ -z "$warnings" ] || echo "${page##*/}: $warnings"
      done
      """)
    #expect(pages.isEmpty, "\(pages)")
  }

  @Test("The manual describes vipctl's commands, and shows none for vipd")
  func commandsInManual() throws {
    func page(_ path: String) throws -> String {
      let filter = "tar -xO ./usr/share/man/\(path).gz | gunzip | MANWIDTH=200 man --local-file -"
      return try output("dpkg-deb", "--fsys-tarfile", Packages.find(".deb"), through: filter)
    }
    #expect(try page("man1/vipctl.1").contains(/(?s)COMMANDS.*move\s+Move addresses to a node/))
    let daemon = try page("man8/vipd.8")
    #expect(daemon.contains("log-level") && !daemon.contains("subcommand"))
  }

  private func output(_ program: String, _ arguments: String..., through filter: String = "cat") throws -> String {
    try shell(([program] + arguments).map { "'\($0)'" }.joined(separator: " ") + " | \(filter)")
  }

  private func shell(_ line: String) throws -> String {
    let pipe = try #require(popen(line, "r"))
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 16384)
    while case let count = fread(&chunk, 1, chunk.count, pipe), count > 0 { bytes += chunk[..<count] }
    let status = pclose(pipe)
    try #require(status == 0, "\(line): \(String(decoding: bytes, as: UTF8.self))")
    return String(decoding: bytes, as: UTF8.self)
  }
}
