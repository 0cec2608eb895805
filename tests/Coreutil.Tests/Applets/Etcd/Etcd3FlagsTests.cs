using System.Diagnostics;
using System.Text.RegularExpressions;
using Coreutil.Applets.Etcd;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Applets.Etcd.RunningEtcd;

namespace Coreutil.Tests.Applets.Etcd;

// docs/reference/etcd3-flags.md.
public sealed partial class Etcd3FlagsTests : IAsyncDisposable
{
    private readonly RunningEtcd _etcd = new();

    [Fact]
    public async Task The_page_has_each_flag_of_etcd_3_with_its_result()
    {
        var start = new ProcessStartInfo(DebianEtcd.Find(EtcdVersion.V35), "--help") { RedirectStandardOutput = true };
        start.RedirectStandardError = true;
        using var upstream = Process.Start(start)!;
        string[] ofUpstream = [.. FlagInHelp().Matches(await upstream.StandardOutput.ReadToEndAsync()).Select(flag => flag.Value)];
        var rows = new ReferencePage(Repository.Root, "etcd3-flags.md").Rows("flag");

        Assert.Contains("name", ofUpstream);
        ReferencePage.AssertSame(
            ofUpstream.Union(Etcd3Flags.All.Select(flag => flag.Name)).Select(name => $"--{name} {ResultOf(EtcdFlags.Find(name))}"),
            rows.Select(row => $"{row.Name} {row.Cells[1]}"));
    }

    [Fact]
    public void All_refused_flags_are_named_at_once_with_their_remedies()
    {
        Dictionary<string, string> flags = new()
        {
            ["discovery-token"] = "t",
            ["experimental-memory-mlock"] = "true",
            ["enable-log-rotation"] = "false",
        };

        Assert.Matches(
            "^--discovery-token [^;]*--initial-cluster[^;]*; --experimental-memory-mlock [^;]*MemorySwapMax=0$",
            EtcdSettings.Read(flags, _ => null).Failure);
    }

    [Theory]
    [InlineData("ETCD_TLS_MIN_VERSION", "TLS1.1")]
    [InlineData("ETCD_CIPHER_SUITES", "ECDHE-RSA-AES128-GCM-SHA256")]
    [InlineData("ETCD_CIPHER_SUITES", "TLS_RSA_WITH_NULL_SHA")]
    public void A_wrong_restriction_prevents_the_start(string variable, string value) =>
        Assert.Matches(variable, EtcdSettings.Read(new Dictionary<string, string>(), name => name == variable ? value : null).Failure);

    [Theory]
    [InlineData("ETCD_LOG_LEVEL", "loud", "^invalid value \"loud\" for ETCD_LOG_LEVEL: it must be debug")]
    [InlineData("ETCD_MEMORY_MLOCK", "true", "^--memory-mlock is not supported")]
    public void A_variable_is_refused_like_its_flag(string variable, string value, string reason) =>
        Assert.Matches(reason, EtcdSettings.Read(new Dictionary<string, string>(), name => name == variable ? value : null).Failure);

    [Theory]
    [InlineData("ETCD_LOGGER", true)]
    [InlineData("ETCD_NAME", false)]
    public void Only_a_variable_of_etcd_3_founds_a_cluster_with_v3(string variable, bool hasV3) => Assert.Equal(
        hasV3, EtcdSettings.Read(new Dictionary<string, string>(), name => name == variable ? "zap" : null).Config.FoundsWithV3);

    [Fact]
    public async Task Neither_a_password_nor_a_missing_log_file_disturbs_the_log()
    {
        await _etcd.StartAsync("", "ETCD_DISCOVERY_PASSWORD=hush", $"ETCD_LOG_OUTPUTS={_etcd.Root}/missing/log");

        Assert.True(_etcd.HasLogged("so the log continues here"));
        Assert.False(_etcd.HasLogged("hush"));
    }

    [Fact]
    public async Task A_flag_of_etcd_3_switches_v3_on_only_in_a_new_cluster()
    {
        await using var old = new RunningEtcd();
        await old.StartAsync("--enable-v3=false");

        await old.StartAsync("--logger zap");
        await _etcd.StartAsync("--logger zap --quota-backend-bytes=-1 --cipher-suites= --listen-peer-urls http://localhost:0");

        await _etcd.UntilLoggedAsync("the v3 API is on");
        Assert.True(_etcd.HasLogged("--logger has no effect: there is one logger"));
        Assert.Matches("2.3.8", await GetAsync($"{old.Url}/version"));
    }

    [Theory]
    [InlineData("--enable-v2=false --enable-grpc-gateway=false")]
    [InlineData("", "ETCD_ENABLE_V2=false", "ETCD_ENABLE_GRPC_GATEWAY=false")]
    public async Task The_keys_of_v2_and_the_gateway_can_be_closed(string flags, params string[] variables)
    {
        string second = DebianEtcd.FreeUrl();
        await _etcd.StartAsync($"--listen-client-http-urls {second} {flags}", variables);
        using var client = new V3Client(_etcd.Url);

        await client.PutAsync("/a");

        Assert.Matches("^404 .*--enable-v2", await GetAsync($"{second}/v2/keys/a"));
        Assert.Matches("^404 .*--enable-grpc-gateway", await GetAsync($"{second}/v3/kv/range"));
    }

    [Fact]
    public async Task The_log_goes_to_each_output_and_follows_a_moved_file()
    {
        string file = $"{_etcd.Root}/log";
        await _etcd.StartAsync($"--log-outputs stderr,{file} --log-format json");

        File.Move(file, $"{file}.1");
        await _etcd.StopAsync();

        Assert.Matches("""{"level":"info","ts":"[^"]+","msg":"etcdserver: stopped"}""", File.ReadAllText(file));
    }

    [Fact]
    public async Task The_version_is_that_of_etcd_3_with_its_API() =>
        Assert.Matches(@"^etcd Version: 3\.5\.", (await ProgramRun.OfAsync("etcd --enable-v3 --version")).Output);

    [Theory]
    [InlineData("auth-token-ttl=60", 60, true)]
    [InlineData("auth-token=jwt", 300, false)]
    [InlineData("auth-token=jwt,sign-method=RS256,ttl=10m", 600, false)]
    public void A_token_gets_the_lifetime_of_its_kind(string flags, int seconds, bool isRenewed) =>
        Assert.Equal(new(TimeSpan.FromSeconds(seconds), isRenewed), Read(flags).Config.TokenLifetime);

    [Theory]
    [InlineData("auth-token=jwt,ttl=0s", "--auth-token must be")]
    [InlineData("auth-token=other", "--auth-token must be")]
    [InlineData("tls-min-version=TLS1.3 tls-max-version=TLS1.2", "is above")]
    [InlineData("listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-trusted-ca-file=ca", "demand a check of the peers")]
    [InlineData("listen-peer-urls=https://127.0.0.1:1 peer-auto-tls=true peer-client-cert-auth=true", "demand a check of the peers")]
    public void A_protection_that_cannot_hold_is_refused(string flags, string reason) => Assert.Matches(reason, Read(flags).Failure);

    [Theory]
    [InlineData(11, false)]
    [InlineData(13, true)]
    public void A_start_replaces_a_self_signed_certificate_only_after_its_year(int months, bool isReplaced)
    {
        var (tls, now) = (new AutoTls(ForClients: true), new SteppedTime().GetUtcNow());
        var config = tls.Apply(new() { DataDirectory = _etcd.Root }, now);
        string first = File.ReadAllText(config.ClientTls.CertificateFile);

        tls.Apply(config, now.AddMonths(months));

        Assert.Equal(isReplaced, File.ReadAllText(config.ClientTls.CertificateFile) != first);
    }

    public ValueTask DisposeAsync() => _etcd.DisposeAsync();

    private static EtcdSettings Read(string flags) =>
        EtcdSettings.Read(flags.Split(' ').Select(flag => flag.Split('=', 2)).ToDictionary(pair => pair[0], pair => pair[1]), _ => null);

    private static string ResultOf(EtcdFlag? flag) => flag switch
    {
        null => "unknown",
        { Note: not null } => "no effect",
        { Remedy: not null } => "refused",
        _ => "works",
    };

    [GeneratedRegex(@"(?<=\n  --)[\w-]+")]
    private static partial Regex FlagInHelp();
}
