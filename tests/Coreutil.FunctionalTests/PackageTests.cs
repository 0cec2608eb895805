using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests;

/// <summary>The archive and the Debian package from <c>./build.sh package</c>, installed below a directory that looks like a host.</summary>
public sealed class PackageTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("coreutil-*-linux-x64.tar.gz", "tar -C {0} -xzf {1}")]
    [InlineData("coreutil_*_amd64.deb", "dpkg-deb --extract {1} {0}")]
    public async Task All_users_can_use_an_installed_package(string name, string install)
    {
        Assert.SkipUnless(Environment.UserName == "root", "chroot needs root");
        string package = Directory.GetFiles(await Published.Release, name).Single();
        string host = Directory.CreateDirectory(_directory["host"]).FullName;
        await Published.ShellAsync($"chmod 755 {host} && mkdir -m 755 {host}/usr {host}/usr/lib && mkdir -m 1777 {host}/tmp && ln -s usr/lib {host}/lib");

        await Published.ShellAsync($"umask 022; {install.Replace("{0}", host, StringComparison.Ordinal).Replace("{1}", package, StringComparison.Ordinal)}");

        Assert.Equal("755 . \n755 ./usr \n755 ./usr/lib \n777 ./lib usr/lib\n", await Published.ShellAsync($"cd {host} && find . ./usr ./usr/lib ./lib -maxdepth 0 -printf '%m %p %l\\n'"));
        Assert.Equal("etcdctl version 2.3.8\n", await Published.ShellAsync($"/usr/sbin/chroot --userspec=65534:65534 {host} /usr/bin/etcdctl --version"));
        string recipes = $"{host}/usr/share/doc/coreutil/examples";
        string elsewhere = $"-not -path '{host}/usr/lib/systemd/system/*' -not -path '{recipes}/*'";
        Assert.Equal("", await Published.ShellAsync($"find {host} -name '*.service' {elsewhere}"));
        await Published.ShellAsync($"diff -r -x __pycache__ examples/postgres {recipes}/postgres && test -x {recipes}/postgres/prepare.sh");
    }

    [Fact]
    public async Task The_script_installs_only_what_has_the_right_checksum_and_removes_only_what_it_installed()
    {
        string host = _directory["host"];
        string script = Path.Combine(Published.Root, "packaging", "install.sh");
        string source = await Published.Release;

        var wrong = await Published.RunAsync(script, [source, "--sha256", "0", "--root", host]);
        Assert.Equal((1, false), (wrong.ExitCode, Directory.Exists(host)));
        Assert.Contains("install nothing if this repeats", wrong.Error, StringComparison.Ordinal);
        await Published.ShellAsync($"mkdir -p {host}/usr/bin {host}/var/lib/etcd && echo mine >{host}/usr/bin/etcd");
        var foreign = await Published.RunAsync(script, [source, "--root", host]);
        Assert.Contains($"{host}/usr/bin/etcd exists and is not from this script", foreign.Error, StringComparison.Ordinal);
        Assert.Equal("mine\n", await File.ReadAllTextAsync(Path.Combine(host, "usr/bin/etcd")));

        await Published.ShellAsync($"rm {host}/usr/bin/etcd; {script} {source} --root {host}; {script} {source} --root {host}");
        Assert.Equal("etcdctl version 2.3.8\n", await Published.ShellAsync($"{host}/usr/bin/etcdctl --version"));
        await Published.ShellAsync($"touch {host}/usr/bin/other; {script} --uninstall --root {host}");

        Assert.Equal($"{host}/usr/bin/other\n", await Published.ShellAsync($"find {host} -not -type d"));
        Assert.True(Directory.Exists(Path.Combine(host, "var/lib/etcd")));
    }

    [Theory]
    [InlineData("x86_64", "", "x86-64\n")]
    [InlineData("aarch64", "", "arm64\n")]
    [InlineData("x86_64", "--arch arm64", "arm64\n")]
    public async Task The_script_takes_the_archive_for_the_machine(string machine, string option, string installed)
    {
        var outcome = await InstallFromBothAsync(machine, $"release {option}");

        Assert.Equal((0, ""), (outcome.ExitCode, outcome.Error));
        Assert.EndsWith(installed, await File.ReadAllTextAsync(_directory["host/usr/bin/coreutil"]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("x86_64", "release/coreutil-1-linux-arm64.tar.gz", "is for arm64, but this machine is x86-64: use")]
    [InlineData("aarch64", "release/coreutil-1-linux-x64.tar.gz", "is for x86-64, but this machine is arm64: use")]
    [InlineData("armv7l", "release", "coreutil runs on x86-64 and arm64, not on armv7l")]
    public async Task The_script_refuses_an_archive_for_another_architecture(string machine, string source, string message)
    {
        var outcome = await InstallFromBothAsync(machine, source);

        Assert.Equal((1, false), (outcome.ExitCode, Directory.Exists(_directory["host"])));
        Assert.Contains(message, outcome.Error, StringComparison.Ordinal);
    }

    // The copy of a new release does not replace the old files, because their names differ.
    [Fact]
    public async Task The_script_takes_the_highest_version_of_a_directory()
    {
        Directory.CreateDirectory(_directory["release"]);
        await File.WriteAllTextAsync(_directory["release/coreutil-0.9.0-linux-x64.tar.gz"], "an earlier release");

        var outcome = await InstallFromBothAsync("x86_64", "release", version: "0.10.0");

        Assert.Equal((0, ""), (outcome.ExitCode, outcome.Error));
        Assert.EndsWith("x86-64\n", await File.ReadAllTextAsync(_directory["host/usr/bin/coreutil"]), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_package_has_the_version_of_the_tree()
    {
        string version = (await File.ReadAllTextAsync(Path.Combine(Published.Root, "VERSION"))).Trim();

        string shown = await Published.ShellAsync($"""
            cd {await Published.Release}
            tar -C {_directory.Path} -xzf coreutil-{version}-linux-x64.tar.gz usr/bin/coreutil
            cmp {_directory["usr/bin/coreutil"]} coreutil-{version}-linux-x64
            ./coreutil-{version}-linux-x64 --version | sed -n 1p
            dpkg-deb --field coreutil_{version}_amd64.deb Version
            tar -xOf coreutil-{version}-image.tar manifest.json | jq -r '.[].RepoTags[]'
            jq -r .metadata.component.version coreutil-{version}.cdx.json
            """);

        Assert.Equal($"coreutil {version}\n{version}\ncoreutil:{version}\n{version}\n", shown);
    }

    [Fact]
    [Repetitions]
    public async Task Another_checkout_at_another_time_gives_the_same_packages()
    {
        Repetition.LeaveToLongRun();
        string release = await Published.Release;

        await Published.ShellAsync($"""
            export SOURCE_DATE_EPOCH=$(date +%s -d "$(jq -r .metadata.timestamp {release}/*.cdx.json)")
            cp -R --parents packaging man docs examples LICENSE THIRD-PARTY-NOTICES *.md src/Coreutil/packages.lock.json {_directory.Path}
            cp --parents out/coreutil out/coreutil.libraries {_directory.Path}
            cd {_directory.Path}
            umask 002; TZ=Asia/Tokyo packaging/package.sh out/coreutil again
            diff -r {release} again
            """, TimeSpan.FromMinutes(5));
    }

    [Fact]
    public async Task The_SBOM_names_the_libraries_and_the_binary()
    {
        string sbom = $"{await Published.Release}/*.cdx.json";

        var names = (await Published.ShellAsync($"jq -r '.components[] | select(.version | test(\"^[0-9]\")) | .name' {sbom}")).Split('\n').ToHashSet();

        Assert.Superset(new HashSet<string> { "glibc", "openssl", "SharpYaml", "Microsoft.NETCore.App.Runtime.linux-x64" }, names);
        Assert.Equal(await Published.ShellAsync("sha256sum out/coreutil | cut -d' ' -f1"), await Published.ShellAsync($"jq -r '.metadata.component.hashes[0].content' {sbom}"));
    }

    [Fact]
    public async Task The_binary_has_OpenSSL_3_5_in_the_version_that_the_SBOM_names()
    {
        const string Filter = ".components[] | select(.name == \"openssl\").version";
        string version = (await Published.ShellAsync($"jq -r '{Filter}' {await Published.Release}/*.cdx.json")).Split('-')[0];

        string linked = await Published.ShellAsync("grep -aoE 'OpenSSL 3[.][0-9]+[.][0-9]+' out/coreutil | sort -u");

        Assert.Equal($"OpenSSL {version}\n", linked);
        Assert.SkipUnless(Directory.Exists(CacheDirectory.Of("sysroot-trixie-amd64")), "the libraries of Debian 13 are missing");
        Assert.StartsWith("3.5.", version, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_upgrade_on_a_full_disk_leaves_the_old_program()
    {
        Assert.SkipUnless(Environment.UserName == "root", "mount needs root");
        string install = $"packaging/install.sh {await Published.Release} --root {_directory.Path}";

        string output = await Published.ShellAsync($"""
            unshare --mount sh -ec 'mount -t tmpfs -o size=$(($(stat -c %s out/coreutil) * 3 / 2)) none {_directory.Path}
              {install} >/dev/null; ! {install} 2>&1
              cmp out/coreutil {_directory["usr/bin/coreutil"]}; find {_directory.Path} -name "*-new"'
            """);

        Assert.EndsWith("nothing was replaced\n", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_change_of_the_installation_removes_no_running_etcd_and_opens_no_keys()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");

        string output = await host.ShellAsync("""
            set -e
            /release/install.sh /release --without-etcd >&2
            coreutil setup 2>&1 | grep -o 'installed without etcd'
            /release/install.sh /release >&2; coreutil setup >&2
            /release/install.sh /release --without-etcd 2>&1 | grep -o 'would remove the etcd'
            dpkg --install /release/*.deb >&2
            /release/install.sh --uninstall 2>&1 | grep -o 'not installed by this script'
            rm /usr/lib/systemd/system/etcd.service; dpkg --install /release/*.deb >&2
            find /etc/default -name etcd
            """);

        Assert.Equal("installed without etcd\nwould remove the etcd\nnot installed by this script\n", output);
    }

    [Fact]
    public async Task The_package_refuses_a_processor_on_which_the_program_would_not_start()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");

        string output = await host.ShellAsync("""
            sed 's/ sse4_2//' /proc/cpuinfo >/run/cpuinfo; mount --bind /run/cpuinfo /proc/cpuinfo
            dpkg --install /release/*.deb 2>&1 | grep -o 'lacks SSE4.2'
            ls /usr/bin/coreutil || true
            """);

        Assert.Equal("lacks SSE4.2\n", output);
    }

    // flatcar/baselayout, env.d/00basic: /opt/bin is last in PATH.
    [Fact]
    public async Task The_script_warns_of_a_name_that_another_program_hides()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");

        string warnings = await host.ShellAsync("""
            cp /usr/bin/false /usr/bin/etcdctl && mount --rbind -o ro /usr /usr
            PATH=/usr/sbin:/usr/bin:/opt/bin /release/install.sh /release 2>&1 >/dev/null
            """);

        Assert.Equal(
            "install.sh: warning: etcdctl runs /usr/bin/etcdctl, another program: call /opt/bin/etcdctl, or put /opt/bin first in PATH\n",
            warnings);
    }

    // The other machines take the units over. They would run twice.
    [Theory]
    [InlineData("/release/install.sh /release", "/release/install.sh --uninstall", "/release/install.sh --uninstall --purge")]
    [InlineData("dpkg --install /release/*.deb", "dpkg --remove coreutil", "dpkg --purge coreutil")]
    public async Task A_removal_stops_the_units_of_fleet_and_only_a_purge_deletes_the_keys(string install, string remove, string purge)
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");
        await host.ShellAsync($@"{install} && coreutil setup && etcdctl set /k v && printf '[Service]\nExecStart=/bin/sleep 1000\n' >/a.service && fleetctl start /a.service");
        await host.ShellAsync("""
            printf '[Timer]\nOnActiveSec=1\nOnUnitInactiveSec=100ms\nAccuracySec=10ms\n' >/a.timer
            printf '[Service]\nExecStart=/bin/sleep 1000\nExecStop=/bin/sleep 2\n' >/a.slow.service
            fleetctl start /a.timer /a.slow.service
            """);

        Assert.Contains("The keys of the cluster stay in /var/lib/coreutil", await host.ShellAsync(remove), StringComparison.Ordinal);

        Assert.Equal("inactive\n", (await host.RunAsync("systemctl is-active coreutil-backup.timer")).Output);
        Assert.Equal("", (await host.RunAsync("pgrep -lx 'sleep|coreutil'")).Output);
        await host.ShellAsync($"{install} && coreutil setup");
        Assert.Equal("v\nactive\n", await host.UntilAsync("etcdctl get /k && systemctl is-active a"));

        const string Keys = "grep -rl 'PRIVATE KEY' /var/lib/coreutil /var/lib/private /var/lib/fleet /var/backups /etc/systemd";
        await host.ShellAsync($"coreutil setup backup && cp -a /var/lib/coreutil/cluster{{,.before-restore}} && {Keys}");
        Assert.Contains("Deleted /var/lib/coreutil/cluster\n", await host.ShellAsync(purge), StringComparison.Ordinal);
        Assert.Equal("", (await host.RunAsync(Keys)).Output);
        await host.ShellAsync($"{install} && coreutil setup restore /var/backups/coreutil && etcdctl get /k");
    }

    /// <summary>Runs install.sh beside an archive of each architecture. Its program has only the field e_machine, and a name.</summary>
    private Task<Outcome> InstallFromBothAsync(string machine, string arguments, string version = "1")
    {
        string script = $$"""
            mkdir -p release usr/bin usr/lib/coreutil tools
            touch usr/lib/coreutil/stop-services
            archive() {
              printf '%18s%b%s\n' '' "$2" "$3" >usr/bin/coreutil
              tar -czf "release/coreutil-{{version}}-$1.tar.gz" usr/bin/coreutil usr/lib/coreutil/stop-services
              sha256sum "release/coreutil-{{version}}-$1.tar.gz" >"release/coreutil-{{version}}-$1.tar.gz.sha256"
            }
            archive linux-x64 '\x3e' x86-64
            archive linux-arm64 '\xb7' arm64
            printf '#!/bin/sh\necho {{machine}}\n' >tools/uname; chmod +x tools/uname
            PATH=$PWD/tools:$PATH '{{Published.Root}}/packaging/install.sh' {{arguments}} --root host
            """;
        return Published.RunAsync("/bin/bash", ["-ec", script], directory: _directory.Path);
    }
}
