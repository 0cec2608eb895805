using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Raft;

namespace Coreutil.Tests.Raft.Simulation;

/// <summary>
/// Runs the real <see cref="SnapshotSender"/> for one process. Events complete its tasks, so it continues on the simulation's thread. A
/// transfer can fail, and its result can be late or lost.
/// </summary>
internal sealed class SnapshotLine
{
    /// <summary>Pauses that double from ten ticks leave room for this many attempts in a hundred ticks.</summary>
    private const int MostFailures = 5;

    private readonly World _world;
    private readonly SimulatedMember _member;
    private readonly SnapshotSender _sender;
    private readonly List<(NodeId To, ulong Term, ulong Match, long At)> _refused = [];

    public SnapshotLine(World world, SimulatedMember member)
    {
        (_world, _member) = (world, member);
        _sender = new(Transfer, Report);
    }

    public void Send(Message.InstallSnapshot message)
    {
        if (_world.Member(message.To).HasNoRoomUntil > _world.Now)
        {
            CheckForFlood(message);
        }

        _sender.Start(message);
    }

    private void CheckForFlood(Message.InstallSnapshot message)
    {
        ulong match = _member.Node!.Peers.FirstOrDefault(peer => peer.Id == message.To).Match;
        _refused.RemoveAll(one => one.At < _world.Now - (100 * _member.TickLength));
        _refused.Add((message.To, message.Term, match, _world.Now));
        if (_refused.Count(one => (one.To, one.Term, one.Match) == (message.To, message.Term, match)) > MostFailures)
        {
            throw new SimulationFailure("flood", $"{_member.Id} sends {message.To} one snapshot after the other, although it has no room");
        }
    }

    private Task<bool> Transfer(Message.InstallSnapshot message)
    {
        // The file may be newer than when the core asked for it.
        var content = _member.Disk.Snapshot;
        bool hasRoom = _world.Member(message.To).HasNoRoomUntil <= _world.Now;
        bool isSent = hasRoom && _world.Send(message with { Snapshot = content.Metadata, Terms = _member.Node!.CommittedTerms }, content);
        var end = new TaskCompletionSource<bool>();
        Later(hasRoom && !isSent ? 5 * World.Tick : World.Tick, () => end.SetResult(isSent));
        return end.Task;
    }

    /// <summary>The core and the sender go on in either order, because they have their own threads.</summary>
    private Task Report(Input.SnapshotSent result)
    {
        if (_world.IsHealed || !_world.Random.Chance(_world.Plan.DropPercent))
        {
            Later(Delay(), () => _member.OnSnapshotReported(result.Member, result.IsDelivered));
        }

        var returned = new TaskCompletionSource();
        Later(Delay(), returned.SetResult);
        return returned.Task;

        int Delay() => !_world.IsHealed && _world.Random.Chance(30) ? _world.Random.Next(30 * World.Tick) : 0;
    }

    private void Later(int delay, Action action) => _world.At(delay, new Event.Continue(_member.Id, _member.Life, action));
}
