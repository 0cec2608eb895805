using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Cluster.Tokens;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Tokens;

public sealed class WorkerTokensTests : PreparedMember
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    [Fact]
    public async Task A_token_that_no_fleetd_serves_is_taken_back()
    {
        await StartAsync();

        var creation = new WorkerTokens(Place, Store, Time).CreateAsync(_hour, allowsRoot: false, Cancel);

        Assert.Matches("no token was created", await RefusalOfAsync(Time.PassUntilAsync(creation, TimeSpan.FromSeconds(10))));
        Assert.Empty((await ReadRosterAsync()).TokensAt(Time.GetUtcNow()));
    }

    [Fact]
    public async Task The_daemon_of_setup_closes_its_port_when_the_token_is_revoked()
    {
        await StartAsync();
        var roster = new RosterWatch(Files.Roster!);
        var token = new WorkerToken("ab", DateTimeOffset.MaxValue, ["a"]);
        await Store.Roster.AddAsync(token, _hour, Cancel);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var running = Task.WhenAll(
            roster.RunAsync(Store.Keys, Store.Http, Store.Paths, TimeProvider.System, stop.Token),
            SetupTokens.RunAsync(Place, roster, NullLogger.Instance, TimeProvider.System, stop.Token));
        await UntilPortIsAsync(PortState.Open);

        await Store.Roster.RevokeAsync(token, Cancel);

        await UntilPortIsAsync(PortState.Closed);
        await stop.CancelAsync();
        await running.EndAsync();
    }

    [Fact]
    public async Task A_failure_of_the_port_is_logged_once_and_tried_again()
    {
        var log = new RecordedLog();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var running = TokenWatch.RunAsync(new(Files.Roster!), _ => throw new JoinException("busy"), log, Time, stop.Token);

        await Time.PassAsync(TimeSpan.FromSeconds(1));
        await Time.PassAsync(TimeSpan.FromSeconds(1));

        Assert.Equal(1, log.Count("busy"));
        await stop.CancelAsync();
        await running.EndAsync();
    }

    private Task UntilPortIsAsync(PortState state) =>
        TestNodes.UntilAsync(async () => await HostProbe.AskAsync(new($"https://127.0.0.1:{Member.JoinPort}"), Cancel) == state);
}
