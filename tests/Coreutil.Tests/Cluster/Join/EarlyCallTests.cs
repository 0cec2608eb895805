using Coreutil.Cluster.Join;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Join;

// A machine calls a fleetd that has just started, and has not read the roster yet.
public sealed class EarlyCallTests
{
    [Theory]
    [InlineData(HostState.Present)]
    [InlineData(HostState.Removed)]
    public async Task The_call_waits_for_the_roster_and_is_judged_by_it(HostState caller)
    {
        using var stop = new CancellationTokenSource();
        await using var nodes = new TestNodes();
        var node = nodes.Request("a");
        await PrepareAsync(node);
        var directory = new ClusterDirectory(node.DataDirectory);
        var file = RosterFile.Read(directory.RosterPath);
        var roster = new RosterWatch(file with { Own = file.Own with { Id = "called" } });
        string url = $"https://127.0.0.1:{FreePorts.Next()}";
        var tls = WithKeyOf(node, url);
        var config = new FleetConfig
        {
            Listen = [new(url)],
            TlsCertFile = tls.CertFile,
            TlsKeyFile = tls.KeyFile,
            TlsClientCaFile = tls.CaFile,
        };
        await using var server =
            await FleetApiServer.StartAsync(config, http => http.Response.WriteAsync("hello"), NullLogger.Instance, stop.Token, roster);
        using var forwarder = new MachineForwarder(tls);
        var (keys, paths) = (new FakeKeys(), new RegistryKeys(file.Prefix));
        await keys.SetAsync(paths.RosterEntry(file.Own.Id, false), Roster.WriteHost(file.Own with { State = caller }), new(), stop.Token);

        var call = forwarder.ReadAsync(new MachineState { Id = "called", ApiAddress = url }, "/", stop.Token);
        await Waiting.AnyAsync(TimeProvider.System, TimeSpan.FromSeconds(1), stop.Token, call);
        var watching = roster.RunAsync(keys, http: null!, paths, TimeProvider.System, stop.Token);
        var failure = await Record.ExceptionAsync(() => call);

        Assert.Equal(caller == HostState.Present ? null : typeof(HttpRequestException), failure?.GetType());
        await stop.CancelAsync();
        await watching.EndAsync();
    }
}
