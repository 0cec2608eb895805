using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Confd.Backends;

public sealed class BackendFactoryTests
{
    [Theory]
    [InlineData("etcd", "", "http://127.0.0.1:4001", typeof(GuardedBackend))]
    [InlineData("etcd", "http://a:1", "http://a:1", typeof(GuardedBackend))]
    [InlineData("etcdv3", "", "127.0.0.1:2379", typeof(GuardedBackend))]
    [InlineData("consul", "", "127.0.0.1:8500", typeof(GuardedBackend))]
    [InlineData("redis", "", "127.0.0.1:6379", typeof(GuardedBackend))]
    [InlineData("redis", "a:1", "a:1", typeof(GuardedBackend))]
    [InlineData("env", "", "", typeof(EnvironmentBackend))]
    [InlineData("file", "", "", typeof(FileBackend))]
    public async Task Without_nodes_a_backend_uses_its_default_node(string backend, string nodes, string sources, Type type)
    {
        using var opened = await OpenAsync(new ConfdSettings { Backend = backend, Nodes = Split(nodes), Environment = ImmutableDictionary<string, string>.Empty });

        Assert.Equal(sources, string.Join(',', opened.Sources));
        Assert.IsType(type, opened.Backend);
    }

    [Fact]
    public async Task The_etcd_backend_accepts_etcdctls_variable_for_its_node()
    {
        using var opened = await OpenAsync(new ConfdSettings { Environment = ImmutableDictionary<string, string>.Empty.Add("ETCDCTL_PEERS", "http://a:1,http://b:1") });

        Assert.Equal(["http://a:1", "http://b:1"], opened.Sources);
    }

    // Upstream confd reads the password of redis from -client-key. Users expect it in -password.
    [Theory]
    [InlineData("password", "key", "AUTH password")]
    [InlineData(null, "key", "AUTH key")]
    [InlineData(null, null, "TYPE /a")]
    public async Task Redis_accepts_either_password(string? password, string? key, string first)
    {
        using var redis = new FakeRedis();
        using var opened = await OpenAsync(new ConfdSettings
        {
            Backend = "redis",
            Nodes = [redis.Address],
            Password = password,
            ClientKey = key,
            Environment = ImmutableDictionary<string, string>.Empty,
        });

        await opened.Backend.GetValuesAsync(new KeyRequest(["/a"]), TestContext.Current.CancellationToken);

        Assert.Equal(first, redis.Asked.First());
    }

    // For etcdv3, any certificate setting selects TLS. consul has -scheme for this.
    [Theory]
    [InlineData("etcdv3", "", true)]
    [InlineData("etcdv3", "authorities", false)]
    [InlineData("etcdv3", "client", false)]
    [InlineData("etcd", "scheme", false)]
    [InlineData("consul", "", true)]
    [InlineData("consul", "scheme", false)]
    public async Task The_settings_select_the_scheme_of_a_node_without_one(string backend, string given, bool isPlain)
    {
        int asked = 0;
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            asked++;
            context.Response.StatusCode = 404;
            return Task.CompletedTask;
        });
        string directory = Directory.CreateTempSubdirectory("scheme").FullName;
        var (certificate, key) = WriteCertificate(directory);
        using var opened = await OpenAsync(new ConfdSettings
        {
            Backend = backend,
            IsForkForm = backend == "etcd",
            Nodes = [$"127.0.0.1:{server.Url.Port}"],
            Scheme = given == "scheme" ? "https" : "http",
            CertificateAuthorities = given == "authorities" ? certificate : null,
            ClientCertificate = given == "client" ? certificate : null,
            ClientKey = given == "client" ? key : null,
            Environment = ImmutableDictionary<string, string>.Empty,
        });

        await Record.ExceptionAsync(() => opened.Backend.GetValuesAsync(new KeyRequest(["/a"]), TestContext.Current.CancellationToken));

        Directory.Delete(directory, recursive: true);
        Assert.Equal(isPlain, asked > 0);
    }

    private static (string Certificate, string Key) WriteCertificate(string directory)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=c", key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
        var (first, second) = (Path.Combine(directory, "cert.pem"), Path.Combine(directory, "key.pem"));
        File.WriteAllText(first, certificate.ExportCertificatePem());
        File.WriteAllText(second, key.ExportPkcs8PrivateKeyPem());
        return (first, second);
    }

    private static ImmutableArray<string> Split(string nodes) => [.. nodes.Split(',', StringSplitOptions.RemoveEmptyEntries)];

    private static Task<OpenedBackend> OpenAsync(ConfdSettings settings) => BackendFactory.OpenAsync(settings, NullLogger.Instance, TimeProvider.System, CancellationToken.None);
}
