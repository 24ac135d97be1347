import FoundationEssentials
import Repository
import TestTraits
import Testbed
import Testing
import TextOutput

/// The way from a tag to the files of a release: the workflow, `Packaging/scripts/artifacts`, and the Dockerfile, with
/// a real Docker.
///
/// Swift's images cannot be downloaded here, and a build in them takes ten minutes. So the base image is busybox, and
/// the scripts that the Dockerfile runs copy what `Tests/run integration` has made with the real ones.
@Suite("Releases", .secondTier, .runsClusters)
struct ReleaseTests {
  /// A copy of the repository's build files, and base images with and without apt.
  private static let setUp = """
    mkdir -p /run/clone/Packaging/scripts /run/clone/built /run/base/bin /run/base/usr/bin
    cd "$1"
    cp --parents .dockerignore Packaging/build Packaging/docker/Dockerfile Packaging/scripts/artifacts Packaging/scripts/toolchain Sources/Core/ControlAPI/Version.swift /run/clone
    cp .build/packages/*.deb .build/packages/*.rpm .build/packages/*.debug .build/image/files.tar /run/clone/built
    cd /run/clone/Packaging/scripts
    echo '#!/bin/sh' | tee release deb rpm image
    for kind in deb rpm; do echo "mkdir \\$1 && cp built/*.$kind built/*.debug \\$1" >>$kind; done
    echo 'mkdir $1 && tar -xf built/files.tar -C $1' >>image
    chmod +x *
    cd /run/base
    cp "$(command -v busybox)" bin/
    for tool in sh mkdir cp tar; do ln -s busybox bin/$tool; done
    tar -c . | docker import - swift:6.3-rhel-ubi9
    ln -s /bin/busybox usr/bin/apt-get
    tar -c . | docker import - swift:6.3-bookworm
    docker tag swift:6.3-bookworm swift:6.3-jammy
    """

  @Test("docker build gives the .deb, the .rpm, and an image that runs; the checksums cover them")
  func artifacts() async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      let node = testbed["n1"]
      // The client of Debian's package, which goes with its dockerd.
      func shell(_ script: String) throws -> String {
        let result = try node.run(
          "sh", ["-ec", script, "sh", Repository.root], environment: ["PATH": "/usr/sbin:/usr/bin", "HOME": "/run"])
        try #require(result.status.isSuccess, "\(script): \(result.output)")
        return result.output
      }
      _ = try await DockerEngine.start(on: node)
      _ = try shell(Self.setUp)
      _ = try shell(
        "mkdir /run/release; cd /run/release; /run/clone/Packaging/build --docker; "
          + "for each in rpm image checksums; do /run/clone/Packaging/scripts/artifacts $each /run/release; done"
      )

      let verified = try shell("cd /run/release && sha256sum --check SHA256SUMS").split(separator: "\n")
      let kinds = verified.map { line in line.firstMatch(of: /(\.deb|\.debug|\.rpm|\.tar\.gz): OK$/)?.output.1
      }
      #expect(Set(kinds) == [".deb", ".debug", ".rpm", ".tar.gz"] && kinds.count == 4, "\(verified)")
      _ = try shell("cmp /run/release/*.deb /run/clone/built/*.deb && cmp /run/release/*.rpm /run/clone/built/*.rpm")

      let version = try shell("\(Programs.beside("vipd").shellWord) --version")
      _ = try shell(
        "docker image rm --force $(docker image ls --quiet vipd | uniq) && docker load --input /run/release/*.tar.gz")
      #expect(try shell("docker run --rm --network none vipd --version") == version)
      let glibc = try shell("docker run --rm --network none --entrypoint sh vipd -c '/lib/*/libc.so.6'")
      #expect(glibc.contains("GLIBC 2.41"), "the libraries are those of Debian 13")
      #expect(
        try shell("docker image inspect --format '{{.Config.Healthcheck.Test}}' vipd")
          == "[CMD /usr/bin/vipctl status --json]\n")
    }
  }

  @Test(
    "A build fails if it leaves no package, or if the tag is not the version",
    arguments: [("", "Docker produced no package"), ("v99.0.0", "the tag is v99.0.0, but the version is")])
  func failures(tag: String, message: String) async throws {
    try await Testbed.with(.lan(nodes: 1)) { testbed in
      // Like a Docker that ignores --output, this one succeeds and writes nothing.
      let script =
        "install -D /dev/null /run/bin/docker; cd /run; \(Repository.root.shellWord)/Packaging/build --docker"
      let result = try testbed["n1"].run(
        "sh", ["-c", script], environment: ["PATH": "/run/bin:/usr/bin:/bin", "VIPD_TAG": tag])
      #expect(result.status == .exited(1) && result.output.contains(message), "\(result)")
    }
  }
}
