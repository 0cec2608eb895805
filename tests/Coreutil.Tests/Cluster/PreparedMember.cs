using System.Net;
using System.Net.Security;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Http;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Coreutil.Tests.Cluster;

/// <summary>The base of tests with the files and the store of the member "a". No fleetd runs, so a test publishes the machines.</summary>
public abstract class PreparedMember : IAsyncDisposable
{
    protected PreparedMember()
    {
        Member = MachineNamed("a");
        Files.Prepare(Member, Member.Name, Prefix);
        Store = new(Files, Etcd.Url, TimeProvider.System, Eventually.Timeout);
    }

    protected static CancellationToken Cancel => TestContext.Current.CancellationToken;

    protected static string Prefix => new FleetConfig().EtcdKeyPrefix;

    protected ClusterMember Member { get; }

    protected ClusterStore Store { get; }

    protected ClusterDirectory Files => new(Etcd.Root);

    protected ClusterPlace Place => new(Files, Etcd.Url, Etcd.Url, "setup");

    private protected LoneMember Etcd { get; } = new();

    private protected SteppedTime Time { get; } = new();

    private protected List<string> Reports { get; } = [];

    private protected Admission Admission => new(Place, Store, Time);

    public async ValueTask DisposeAsync()
    {
        Store.Dispose();
        await Etcd.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected static async Task<string> RefusalOfAsync(Task work) => (await Assert.ThrowsAsync<JoinException>(() => work)).Message;

    /// <summary>Opens a port that shows the certificate of a machine, and whose answers come from the test.</summary>
    private protected static Task<HttpServer> StandInAsync(ClusterDirectory machine, int port, Func<(int Status, string Body)> answer)
    {
        var certificate = ClusterCertificates.Read(File.ReadAllText(machine.Tls.CertificateFile));
        var tls = new TlsHandshakeCallbackOptions
        {
            OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificate = certificate }),
        };
        return HttpServer.StartAsync(
            kestrel => kestrel.Listen(IPAddress.Loopback, port, listen => listen.UseHttps(tls)), AnswerAsync, Cancel);

        Task AnswerAsync(HttpContext http)
        {
            (http.Response.StatusCode, string body) = answer();
            return http.Response.WriteAsync(body, http.RequestAborted);
        }
    }

    protected ClusterMember MachineNamed(string name) =>
        new() { Name = name, Address = IPAddress.Loopback, Port = FreePorts.NextRow(4), RootSocket = Etcd.Url };

    protected ClusterDirectory FilesOf(string name) => new($"{Etcd.Root}/{name}");

    protected async Task StartAsync()
    {
        await Etcd.StartAsync();
        await Store.RegisterAsync(Cancel);
    }

    protected Task<Roster> ReadRosterAsync() => Store.Roster.ReadAsync(Cancel);

    protected Task PublishAsync(MachineState machine, string? version = null) => Etcd.SetAsync(
        Store.Paths.MachineObject(machine.Id),
        RegistryJson.WriteMachine(machine with { IsNative = true, CoreutilVersion = version ?? ProgramVersion.Current }));

    /// <summary>Admits a worker, and gives it its files.</summary>
    protected async Task<Host> AddWorkerAsync(string name = "w")
    {
        var (worker, key) = (MachineNamed(name), MachineKey.Make());
        var request = new JoinRequest("secret", "claim", name, PeerUrl: "", worker.AsHost(name, key));
        var reply = await Admission.AdmitAsync(request, new(IsWorker: true), IPAddress.Loopback, Cancel);
        FilesOf(name).Join(reply, key, worker.Address, new("fingerprint", request.Secret));
        FilesOf(name).Prepare(worker, name, Prefix);
        return reply.Roster.Own;
    }
}
