using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Tests.Etcd.Server.Consensus;

/// <summary>
/// Simulates the other members for the loop. Members in <see cref="Present"/> vote for it and accept its messages. The others are silent. All messages are
/// recorded, and also each promise that a power failure at the time of its sending would have broken.
/// </summary>
internal sealed class ScriptedPeers(Func<(WalContent Log, LogPosition Snapshot)> afterPowerLoss) : IPeerTransport
{
    private readonly Lock _lock = new();
    private readonly List<Message> _sent = [];
    private readonly ConcurrentDictionary<NodeId, TaskCompletionSource> _strangers = new();
    private int _repeatedHeartbeats;

    public ImmutableHashSet<NodeId> Present { get; set; } = [];

    /// <summary>The time when the connections to the peers were opened, by the date of the machine.</summary>
    public DateTimeOffset ConnectedSince { get; set; }

    /// <summary>Receives the answers of the present members.</summary>
    public Func<Input, bool> Post { get; set; } = _ => false;

    /// <summary>Called on the loop's thread for each message to a member.</summary>
    public Action? OnSend { get; set; }

    public List<Message> BrokenPromises { get; } = [];

    public ImmutableArray<Member> Followed { get; private set; } = [];

    public int RepeatedHeartbeats => Volatile.Read(ref _repeatedHeartbeats);

    public int SentCount
    {
        get
        {
            lock (_lock)
            {
                return _sent.Count;
            }
        }
    }

    public ImmutableArray<Message> SentSince(int count)
    {
        lock (_lock)
        {
            return [.. _sent.Skip(count)];
        }
    }

    /// <summary>Ends with the first message to the unknown member. Such messages are not recorded.</summary>
    public Task UntilSentTo(NodeId stranger) => _strangers.GetOrAdd(stranger, _ => new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public void Send(ImmutableArray<Message> messages)
    {
        foreach (var message in messages)
        {
            if (_strangers.TryGetValue(message.To, out var waiting))
            {
                waiting.TrySetResult();
                continue;
            }

            OnSend?.Invoke();
            if (!IsKeptByTheDisk(message))
            {
                BrokenPromises.Add(message);
            }

            lock (_lock)
            {
                _sent.Add(message);
            }

            if (Present.Contains(message.To) && AnswerTo(message) is { } answer)
            {
                Post(new Input.Received(answer));
            }
        }
    }

    public void RepeatHeartbeats() => Interlocked.Increment(ref _repeatedHeartbeats);

    public void Follow(ImmutableArray<Member> members) => Followed = members;

    public bool IsConnectedSince(NodeId member, DateTimeOffset since) => Present.Contains(member) && ConnectedSince <= since;

    private static Message? AnswerTo(Message message) => message switch
    {
        Message.RequestVote vote => new Message.AnswerVote(vote.To, vote.From, vote.Term, vote.IsPreVote, IsGranted: true, default),
        Message.Append append => new Message.AnswerAppend(
            append.To, append.From, append.Term, append.Previous.Index + (ulong)append.Entries.Length, IsRejected: false, default),
        Message.Heartbeat heartbeat => new Message.AnswerHeartbeat(heartbeat.To, heartbeat.From, heartbeat.Term, heartbeat.ReadRound),
        _ => null,
    };

    /// <summary>README.md of Coreutil.Raft: an acknowledged entry and a granted vote survive any crash.</summary>
    private bool IsKeptByTheDisk(Message message)
    {
        if (message is not (Message.AnswerAppend { IsRejected: false, Index: > 0 } or Message.AnswerVote { IsPreVote: false, IsGranted: true } or Message.RequestVote { IsPreVote: false }))
        {
            return true;
        }

        var (log, snapshot) = afterPowerLoss();
        return message switch
        {
            Message.AnswerAppend answer => answer.Index <= (log.Entries.Count > 0 ? log.Entries[^1].Index : snapshot.Index),
            Message.AnswerVote answer => (log.State.Term, log.State.VotedFor) == (answer.Term, answer.To),
            _ => (log.State.Term, log.State.VotedFor) == (message.Term, message.From),
        };
    }
}
