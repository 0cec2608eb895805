using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client.V3;

/// <summary>A real etcd 3 with <c>--client-cert-auth</c> (docs/reference/external-etcd-logins.md).</summary>
public sealed class ClientCertificateTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-certificates-").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [SlowTest]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task Etcdctl_confd_and_fleet_log_in_over_a_connection_with_a_certificate(EtcdVersion version)
    {
        var files = new EtcdCertificates(_directory);
        await using var etcd = await StartAsync(version, files);
        await SucceedsAsync($"{Etcdctl(etcd, files)} user add root:pw");
        await SucceedsAsync($"{Etcdctl(etcd, files)} auth enable");
        string lastPath = "";
        using var http = new EtcdHttpClient(new()
        {
            Endpoints = [etcd.Url],
            EndpointTimeout = TimeSpan.FromSeconds(30),
            Username = "root",
            Password = "pw",
            CaFile = files["ca.pem"],
            CertFile = files["client.pem"],
            KeyFile = files["client.key"],
            OnRequest = (request, _) => lastPath = request.PathAndQuery,
        });

        await SucceedsAsync($"{Etcdctl(etcd, files)} -u root:pw set /k value");

        Assert.Equal("value", await RenderAsync(etcd, files, "etcd"));
        Assert.Equal("value", await RenderAsync(etcd, files, "etcdv3"));
        var registry = new RegistryHome(http, new("/_coreos.com/fleet/"), ApiVersion.Auto, TimeProvider.System).Keys(isMember: true);
        var read = await registry.GetAsync("/k", new(), Cancel);
        Assert.Equal(("value", "/etcdserverpb.KV/Txn"), (read.Node.Value, lastPath));
        await registry.WatchAsync("/k", isRecursive: false, read.Node.ModifiedIndex, Cancel).FirstAsync(Cancel);
        Assert.Equal("/etcdserverpb.Watch/Watch", lastPath);

        // This watch is the first request of its gateway, so it has no token yet.
        var watch = new GatewayKeys(new(http), TimeProvider.System).WatchAsync("/k", isRecursive: false, read.Node.ModifiedIndex, Cancel);
        Assert.Equal("value", (await watch.FirstAsync(Cancel)).Events[0].Node.Value);
    }

    [Theory]
    [SlowTest]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task A_client_without_a_user_does_not_act_as_the_user_in_the_certificate_of_the_server(EtcdVersion version)
    {
        var files = new EtcdCertificates(_directory);
        await using var etcd = await StartAsync(version, files);
        foreach (string command in (string[])["user add root:pw", "user add etcd:pw", "role add root", "user grant etcd --roles root"])
        {
            await SucceedsAsync($"{Etcdctl(etcd, files)} {command}");
        }

        await SucceedsAsync($"{Etcdctl(etcd, files)} auth enable");

        var run = await ProgramRun.OfAsync($"{Etcdctl(etcd, files)} set /k value");

        Assert.Equal(4, run.Code);
        Assert.Contains("user name is empty", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task A_certificate_of_the_server_that_breaks_its_gateway_is_named_as_the_cause(EtcdVersion version)
    {
        var files = new EtcdCertificates(_directory, isServerAClient: false);
        await using var etcd = await StartAsync(version, files);

        var run = await ProgramRun.OfAsync($"{Etcdctl(etcd, files)} get /k");

        Assert.Equal(2, run.Code);
        Assert.Matches(@"\[Service Unavailable\]: \w.*the certificate of etcd has the use clientAuth", run.Error);
    }

    private static Task<RealEtcd> StartAsync(EtcdVersion version, EtcdCertificates files) =>
        RealEtcd.StartAsync(new DebianEtcd(version) { Url = DebianEtcd.FreeUrl("https"), Flags = files.ServerFlags });

    private static string Etcdctl(RealEtcd etcd, EtcdCertificates files) =>
        $"{etcd.Etcdctl} --ca-file {files["ca.pem"]} --cert-file {files["client.pem"]} --key-file {files["client.key"]}";

    private static async Task SucceedsAsync(string arguments)
    {
        var run = await ProgramRun.OfAsync(arguments);
        Assert.True(run.Code == 0, $"{arguments}: {run.Error}");
    }

    private async Task<string> RenderAsync(RealEtcd etcd, EtcdCertificates files, string backend)
    {
        string home = Path.Combine(_directory, backend);
        Directory.CreateDirectory($"{home}/conf.d");
        Directory.CreateDirectory($"{home}/templates");
        await File.WriteAllTextAsync($"{home}/conf.d/t.toml", $"[template]\nsrc = 't'\ndest = '{home}/out'\nkeys = ['/k']\n", Cancel);
        await File.WriteAllTextAsync($"{home}/templates/t", "{{getv \"/k\"}}", Cancel);
        await SucceedsAsync(
            $"confd -onetime -confdir {home} -backend {backend} -node {etcd.Url} -basic-auth -username root -password pw "
            + $"-client-ca-keys {files["ca.pem"]} -client-cert {files["client.pem"]} -client-key {files["client.key"]}");
        return await File.ReadAllTextAsync($"{home}/out", Cancel);
    }
}
