namespace Coreutil.FunctionalTests.Builds;

/// <summary>The build for arm64 under qemu-user, beside the one for x86-64. Only <c>./build.sh arm64</c> runs these tests.</summary>
public sealed class Arm64Tests : IDisposable
{
    private static readonly string _x64 = Path.Combine(Published.Root, "out", "coreutil");
    private static readonly string _arm64 = Path.Combine(Published.Root, "out", "arm64", "emulated", "coreutil");
    private static readonly string _etcdctl = $"{_arm64} etcdctl {LinkedOpenSslTests.Patience}";
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Members_of_both_architectures_form_a_cluster_and_read_the_files_of_each_other()
    {
        SkipUnlessEmulated();
        Member[] members = [new("a"), new("b"), new("c")];
        var (a, b, c) = (members[0], members[1], members[2]);
        await using var first = await StartAsync(_x64, a, members);
        await using var second = await StartAsync(_arm64, b, members);
        await second.UntilAsync(() => Daemon.SucceedsAsync($"{b.Url}/health"), TimeSpan.FromMinutes(1), "the cluster has no leader");

        // So many writes push the first ones out of the log, so the late member needs a snapshot.
        await Published.ShellAsync($"curl -fsS -X PUT -d value=early '{a.Url}/v2/keys/early/[1-{Member.WritesBeforeSnapshot}]'");
        await using var third = await StartAsync(_arm64, c, members);
        await ExpectAsync(third, c, "/early/1", "early");
        Assert.Contains("installed a snapshot", third.Log, StringComparison.Ordinal);
        await Published.ShellAsync($"{_etcdctl} --no-sync --endpoints {c.Url} set /late 'from arm64'");
        await ExpectAsync(first, a, "/late", "from arm64");

        await Task.WhenAll(first.EndAsync("KILL"), second.EndAsync("KILL"), third.EndAsync("KILL"));
        await using var firstOnArm64 = await StartAsync(_arm64, a, members);
        await using var thirdOnX64 = await StartAsync(_x64, c, members);

        await ExpectAsync(firstOnArm64, a, "/early/1", "early");
        await ExpectAsync(thirdOnX64, c, "/late", "from arm64");
    }

    // Kernels for arm64 have pages of 4, 16 or 64 KiB, and those of many boards give a process only 39 address bits.
    [Theory]
    [InlineData("QEMU_PAGESIZE", "16384")]
    [InlineData("QEMU_PAGESIZE", "65536")]
    [InlineData("QEMU_RESERVED_VA", "512G")]
    public async Task Etcd_works_with_large_pages_and_in_a_small_address_space(string setting, string value)
    {
        SkipUnlessEmulated();
        var (etcd, url) = await Daemon.StartEtcdAsync(_directory["m"], environment: new Dictionary<string, string> { [setting] = value });
        await using var running = etcd;
        string large = new('x', 1 << 20);
        await File.WriteAllTextAsync(_directory["large"], large);

        await Published.ShellAsync($"curl -fsS -o /dev/null -X PUT --data-urlencode value@{_directory["large"]} '{url}/v2/keys/k[1-20]'");

        Assert.Equal($"{large}\n", await Published.ShellAsync($"{setting}={value} {_etcdctl} --endpoints {url} get /k20"));
    }

    [Fact]
    public async Task The_binary_is_static_and_its_segments_fit_pages_of_64_KiB()
    {
        SkipUnlessEmulated();

        string[] headers = (await Published.ShellAsync("llvm-readelf --program-headers out/arm64/coreutil")).Split('\n');

        string[] segments = [.. headers.Where(line => line.Contains(" LOAD ", StringComparison.Ordinal))];
        Assert.NotEmpty(segments);
        Assert.All(segments, segment => Assert.EndsWith(" 0x10000", segment, StringComparison.Ordinal));
        Assert.DoesNotContain(headers, line => line.Contains("INTERP", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_packages_name_their_architecture_and_lie_beside_those_for_x86_64()
    {
        SkipUnlessEmulated();

        string output = await Published.ShellAsync($"""
            ./build.sh package >&2; ./build.sh package --arch arm64 >&2
            cd out/release
            sha256sum --check coreutil*.sha256 | wc -l
            dpkg-deb --field *_arm64.deb Architecture
            tar -xOf *-image-arm64.tar config.json | jq -r .architecture
            jq -r '.components[].name' *-arm64.cdx.json | grep -E 'NETCore|glibc|openssl'
            ./install.sh . --root {_directory.Path} --arch arm64 >&2
            cmp ../arm64/coreutil {_directory["usr/bin/coreutil"]}
            {_arm64} etcd --version | tail -n 1
            """, TimeSpan.FromMinutes(10));

        Assert.Equal("10\narm64\narm64\nMicrosoft.NETCore.App.Runtime.linux-arm64\nglibc\nopenssl\nGo OS/Arch: linux/arm64\n", output);
    }

    private static void SkipUnlessEmulated() => Assert.SkipUnless(Published.Binary == _arm64, "./build.sh arm64 runs this test");

    private static Task ExpectAsync(Daemon daemon, Member member, string key, string value) => daemon.UntilAsync(
        async () => (await Published.RunAsync("curl", ["-s", $"{member.Url}/v2/keys{key}?quorum=true"])).Output
            .Contains($"\"value\":\"{value}\"", StringComparison.Ordinal),
        TimeSpan.FromMinutes(1),
        $"{member.Name} does not have {key}");

    private Task<Daemon> StartAsync(string binary, Member member, Member[] all) => Daemon.StartAsync(
        binary,
        [
            "etcd", "--name", member.Name, "--data-dir", _directory[member.Name], "--snapshot-count", "100",
            "--listen-client-urls", member.Url, "--advertise-client-urls", member.Url,
            "--listen-peer-urls", member.Peer, "--initial-advertise-peer-urls", member.Peer,
            "--initial-cluster", string.Join(',', all.Select(each => $"{each.Name}={each.Peer}")), "--election-timeout", "5000",
        ],
        () => Daemon.SucceedsAsync($"{member.Url}/version"));

    private sealed record Member(string Name)
    {
        public const int WritesBeforeSnapshot = 500;

        public string Url { get; } = $"http://127.0.0.1:{FreePorts.Next()}";

        public string Peer { get; } = $"http://127.0.0.1:{FreePorts.Next()}";
    }
}
