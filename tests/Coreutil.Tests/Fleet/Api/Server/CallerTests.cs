using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Fleet;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Api.Server;

// docs/reference/states.md, "Who changed what", with a whole fleetd and whole command lines.
public sealed class CallerTests : IAsyncLifetime
{
    private readonly FakeMachine _machine = new();
    private readonly string _directory = Directory.CreateTempSubdirectory("caller").FullName;
    private readonly Uri _plain = new($"http://127.0.0.1:{FreePorts.Next()}");
    private readonly Uri _secure = new($"https://127.0.0.1:{FreePorts.Next()}");
    private LoopbackServer? _store;
    private FleetDaemon? _daemon;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Socket => $"unix://{_directory}/fleet.sock";

    private string Pair => $"{_directory}/pair.pem";

    public async ValueTask InitializeAsync()
    {
        _store = await FakeKeysServer.StartAsync(_machine.Keys);
        await File.WriteAllTextAsync($"{_directory}/secret.key", "a key that protects nothing but this test", Cancel);
        await File.WriteAllTextAsync($"{_directory}/a.service", "[Service]\nExecStart=/bin/a\n", Cancel);
        await File.WriteAllTextAsync(Pair, MakePair("CN=root@n1"), Cancel);
        var config = new FleetConfig
        {
            EtcdServers = [_store.Url],
            EtcdRequestTimeout = TimeSpan.FromSeconds(10),
            MachineId = FakeMachine.Id,
            PublicIp = "127.0.0.1",
            StateDirectory = _directory,
            Listen = [new(Socket), new($"{_plain}?insecure=true"), _secure],
            TlsCertFile = Pair,
            TlsKeyFile = Pair,
            TlsClientCaFile = Pair,
            SecretKeyFile = $"{_directory}/secret.key",
            CredentialsDirectory = $"{_directory}/credentials",
            DockerEndpoint = new($"unix://{_directory}/docker.sock"),
        };
        _daemon = await FleetDaemon.StartAsync(
            config, _machine.Manager, _ => Task.CompletedTask, _machine.Log, TimeProvider.System, Cancel);
        await Eventually.IsTrueAsync(() => _machine.Keys[_machine.Layout.Assignment(FakeMachine.Id)] is not null, "no engine leads");
        await UntilAsync("list-machines", "127.0.0.1");
    }

    public async ValueTask DisposeAsync()
    {
        await _daemon!.DisposeAsync();
        await _store!.DisposeAsync();
        await _machine.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task The_choice_and_the_forgetting_of_data_are_listed()
    {
        await File.WriteAllTextAsync($"{_directory}/db.service", "[Service]\nExecStart=/bin/b\n[X-Fleet]\nSticky=strict\n", Cancel);
        await RunAsync($"load {_directory}/db.service", "data use db 127.0.0.1", "destroy db");
        await UntilAsync("data list -o json", "\"used\":\"");
        await RunAsync("data forget db");

        string listed = await UntilAsync("history --changes --no-legend --fields change", "forget");

        Assert.EndsWith("data use\ndestroy\ndata forget unit:db.service\n", listed, StringComparison.Ordinal);
    }

    [Fact]
    [SlowTest]
    public async Task Each_command_that_changes_something_is_listed_with_its_user()
    {
        string host = Dns.GetHostName();
        await _machine.Registry.WriteNotesAsync("m9", "http://192.0.2.9", Cancel);
        await RunAsync($"drain --dry-run {host}", $"drain {host}", "undrain 127.0.0.1", "forget-machine m9");
        await RunAsync($"secret set one {Pair}", $"secret set one {Pair}", "secret rm one", $"start {_directory}/a.service");
        await File.WriteAllTextAsync($"{_directory}/a.service", "[Service]\nExecStart=/bin/b\n", Cancel);
        await RunAsync("restart a", "stop a", $"deploy --dry-run {_directory}/a.service", $"deploy --wait 0s {_directory}/a.service");
        await RunAsync("rollback --wait 0s", "unload a", "load a", "destroy a");

        string listed = await UntilAsync("history --changes -o json --fields change,unit,host", "destroy");

        string[] ofMachines = [$"drain,,{host}", $"undrain,,{host}", "forget-machine,,", "secret set one,,", "secret rm one,,"];
        string[] ofUnit = ["submit", "start", "restart", "stop", "deploy 1", "rollback 1 (deployment 2)", "unload", "load", "destroy"];
        var rows = System.Text.Json.Nodes.JsonNode.Parse(listed)!.AsArray().Select(row => $"{row!["change"]},{row["unit"]},{row["host"]}");
        Assert.Equal([.. ofMachines, .. ofUnit.Select(what => $"{what},a.service,{(what == "restart" ? host : "")}")], rows);
        string user = (await UntilAsync("history --no-legend --fields by 1", "@")).TrimEnd();
        Assert.EndsWith($"@{host}", user, StringComparison.Ordinal);
        Assert.Equal(string.Concat(ofUnit.Select(_ => $"{user}\n")), await UntilAsync("history --changes --no-legend --fields by a", "@"));
        Assert.Equal(1, _machine.Log.Count($"Change by {user}: stop Unit(a.service)"));
    }

    [Theory]
    [InlineData("a.test")]
    [InlineData("https://A.test/shop")]
    public async Task The_retry_of_a_certificate_ends_its_pause_and_is_listed(string typed)
    {
        const string Unit = "[X-Fleet]\nMachineID=none\nPort=auto\nRoute=https://a.test\n";
        const string Paused = """{"error":"refused","retryAt":"2100-01-01T00:00:00Z"}""";
        string key = _machine.Layout.Certificate("a.test");
        var (code, screen) = await FleetctlAsync($"retry-certificate {typed}");
        Assert.Equal((1, true), (code, screen.Error.Contains("no route with https has the host a.test", StringComparison.Ordinal)));
        await _machine.Keys.SetAsync(key, Paused, new(), Cancel);
        await _machine.Registry.CreateJobAsync("web.service", new(UnitText.HashOf(Unit), Unit), TargetState.Loaded, Cancel);
        var ingress = Fleets.Machine("m9") with { IsNative = true, Ingress = new(80, 443, HasAcme: true) };
        await _machine.Registry.RegisterMachineAsync(ingress, TimeSpan.FromHours(1), Cancel);
        await UntilAsync("list-machines", "m9");

        await RunAsync($"retry-certificate {typed}");

        Assert.Equal((true, false), (Has("refused"), Has("2100")));
        await UntilAsync("history --changes", "retry-certificate a.test");

        bool Has(string text) => _machine.Keys[key]!.Contains(text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_on_the_network_is_its_certificate_or_its_address_whatever_it_claims()
    {
        using var certified = new FleetApiClient(_secure, new() { CaFile = Pair, CertFile = Pair, KeyFile = Pair });
        using var plain = new HttpClient { DefaultRequestHeaders = { { "X-Forwarded-For", "192.0.2.1" }, { "From", "ann@n1" } } };
        using var patch = JsonContent.Create(new[] { new { op = "add", path = "/m1/metadata/zone", value = "a\nb", by = "ann@n1" } });

        await certified.BeginAsync(new(OperationKind.Drain) { Machines = [FakeMachine.Id] }, Cancel);
        await Assert.ThrowsAsync<FleetApiException>(() => certified.BeginAsync(new(OperationKind.Drain) { Machines = ["m7"] }, Cancel));
        (await plain.PatchAsync(new Uri(_plain, "/fleet/v1/machines"), patch, Cancel)).EnsureSuccessStatusCode().Dispose();

        Assert.Equal(
            """[{"by":"cert:root@n1","change":"drain"},{"by":"127.0.0.1","change":"metadata zone=a?b"}]""" + "\n",
            await UntilAsync("history --changes -o json --fields by,change", "metadata"));
    }

    private static string MakePair(string subject)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var made = request.CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
        return $"{made.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
    }

    private async Task RunAsync(params string[] commands)
    {
        foreach (string command in commands)
        {
            var (code, screen) = await FleetctlAsync(command);
            Assert.True(code == 0, $"{command}: {screen.Error}");
        }
    }

    private async Task<string> UntilAsync(string command, string expected)
    {
        Screen screen = new();
        for (int attempt = 0; attempt < 600 && !screen.Output.Contains(expected, StringComparison.Ordinal); attempt++)
        {
            await Task.Delay(attempt == 0 ? 0 : 50, Cancel);
            (_, screen) = await FleetctlAsync(command);
        }

        Assert.True(screen.Output.Contains(expected, StringComparison.Ordinal), $"{command}: {screen.Output}{screen.Error}");
        return screen.Output;
    }

    private async Task<(int Code, Screen Screen)> FleetctlAsync(string command)
    {
        var screen = new Screen();
        var context = screen.Context with { Time = TimeProvider.System };
        string[] words = ["fleetctl", $"--endpoint={Socket}", .. command.Split(' ')];
        return (await Multicall.RunAsync(AppletTable.All, context, words, Cancel).Soon(), screen);
    }
}

public sealed class CallerNameTests
{
    [Theory]
    [InlineData(0u, 1000u, 1000u)]
    [InlineData(0u, uint.MaxValue, 0u)]
    [InlineData(1001u, 1000u, 1001u)]
    public void The_login_user_counts_only_for_root(uint user, uint loginUser, uint person) =>
        Assert.Equal(person, CallerName.ChoosePerson(user, loginUser));
}
