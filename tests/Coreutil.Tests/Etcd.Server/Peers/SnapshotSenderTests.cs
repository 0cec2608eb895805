using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;
using static Coreutil.Tests.Etcd.Server.Peers.ScriptedStreams;

namespace Coreutil.Tests.Etcd.Server.Peers;

/// <summary>A member that is receiving a snapshot gets no other messages, so a result must follow each request.</summary>
public sealed class SnapshotSenderTests
{
    private static readonly Message.InstallSnapshot _message = new(Self, Other, 1, new(new(1, 9), MemberSet.Of([Self, Other])));
    private readonly List<Input.SnapshotSent> _results = [];

    [Fact]
    public async Task A_request_during_a_transfer_shares_its_result()
    {
        var end = new TaskCompletionSource<bool>();
        var sender = new SnapshotSender(_ => end.Task, ReportAsync);

        sender.Start(_message);
        sender.Start(_message);
        end.SetResult(true);
        await sender.WaitAsync().Soon();

        Assert.Equal([new(Other, IsDelivered: true)], _results);
    }

    [Fact]
    public void A_request_right_after_a_result_gets_its_own_transfer()
    {
        var reportReturns = new TaskCompletionSource();
        var sender = new SnapshotSender(_ => Task.FromResult(false), result => Task.WhenAll(ReportAsync(result), reportReturns.Task));

        sender.Start(_message);
        sender.Start(_message);

        Assert.Equal(2, _results.Count);
    }

    private Task ReportAsync(Input.SnapshotSent result)
    {
        _results.Add(result);
        return Task.CompletedTask;
    }
}
