using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Import;

/// <summary>What an entry of upstream etcd's log does. README.md lists the messages and the numbers of their fields.</summary>
internal abstract record UpstreamCommand
{
    /// <summary>Upstream etcd creates a permanent key if its deadline is before this date (etcd.md §1.8).</summary>
    private static readonly DateTimeOffset _earliestDeadline = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private UpstreamCommand()
    {
    }

    /// <summary>A change of a key, a user or a role.</summary>
    public sealed record Write(StoreCommand Command) : UpstreamCommand;

    /// <summary>Expires the keys that are due at this time, in nanoseconds since 1970.</summary>
    public sealed record Sync(long Time) : UpstreamCommand;

    /// <summary>A member announces its name and its client URLs.</summary>
    public sealed record Announcement(string Member) : UpstreamCommand;

    public sealed record ClusterVersion(Version Version) : UpstreamCommand;

    /// <param name="Context">The member as JSON. Empty for a removal.</param>
    public sealed record MemberChange(UpstreamChangeType Type, ulong Member, ReadOnlyMemory<byte> Context) : UpstreamCommand;

    /// <summary>A put or a transaction of the v3 API.</summary>
    public sealed record V3Write : UpstreamCommand;

    /// <summary>Null for an entry that changes no key: a read, a lease, or the empty entry of a new leader.</summary>
    /// <exception cref="InvalidDataException">No etcd writes such an entry.</exception>
    public static UpstreamCommand? Of(UpstreamEntry entry, UpstreamDeadlines deadlines)
    {
        var message = ProtoMessage.Parse(entry.Data);
        return entry.Type switch
        {
            // Only a plain request of the v2 API has a number in field 5. Every other request is wrapped.
            0 => message.HasNumber(5) ? OfRequest(message, deadlines) : OfWrapper(message, deadlines),
            1 when message.HasNumber(3) => new MemberChange((UpstreamChangeType)message.Number(2), message.Number(3), message.Bytes(4)),
            _ => throw new InvalidDataException($"it has no valid entry of type {entry.Type}"),
        };
    }

    public static Version VersionOf(string text) =>
        Version.TryParse(text, out var version) ? version : throw new InvalidDataException($"the cluster has the version \"{text}\"");

    private static UpstreamCommand? OfWrapper(ProtoMessage wrapper, UpstreamDeadlines deadlines)
    {
        if (wrapper.HasBytes(2))
        {
            return OfRequest(wrapper.Message(2), deadlines);
        }

        if (wrapper.HasBytes(1300))
        {
            return new ClusterVersion(VersionOf(Text(wrapper.Message(1300), 1)));
        }

        if (wrapper.HasBytes(1301))
        {
            return new Announcement($"{wrapper.Message(1301).Number(1):x}");
        }

        return wrapper.HasBytes(4) || wrapper.HasBytes(6) ? new V3Write() : null;
    }

    private static UpstreamCommand? OfRequest(ProtoMessage request, UpstreamDeadlines deadlines)
    {
        string method = Text(request, 2);
        if (method == "SYNC")
        {
            return new Sync((long)request.Number(15));
        }

        if (method is not ("PUT" or "POST" or "DELETE"))
        {
            return null;
        }

        var path = KeyPath.Parse(Text(request, 3));
        if (path.Length > UpstreamSnapshot.MaximumDepth)
        {
            throw new InvalidDataException($"its key has more than {UpstreamSnapshot.MaximumDepth} components");
        }

        return path.Components switch
        {
            ["0", "version"] => new ClusterVersion(VersionOf(Text(request, 4))),
            ["0", "members", var member, "attributes"] => new Announcement(member),
            ["1", ..] => new Write(CommandOf(request, method, path.Text[2..], deadlines)),
            ["2", ..] => new Write(CommandOf(request, method, path.Text, deadlines) with { Space = StoreSpace.Auth }),
            _ => throw new InvalidDataException($"it writes {path.Text}, which is outside the store"),
        };
    }

    private static StoreCommand CommandOf(ProtoMessage request, string method, string key, UpstreamDeadlines deadlines)
    {
        bool? prevExist = request.HasNumber(8) ? request.Number(8) != 0 : null;
        var action = StoreCommand.ActionOf(method, prevExist, isCompare: !request.Bytes(6).IsEmpty || request.Number(7) > 0);
        DateTimeOffset? deadline = request.Number(9) == 0 ? null : deadlines.Deadline((long)request.Number(9));
        bool makesNode = action is StoreAction.Set or StoreAction.Create or StoreAction.CreateInOrder;
        return new StoreCommand(action, key, DateTimeOffset.UnixEpoch)
        {
            Value = new ByteText(request.Bytes(4).ToArray()),
            IsDirectory = request.Number(5) != 0,
            PrevValue = new ByteText(request.Bytes(6).ToArray()),
            PrevIndex = request.Number(7),
            Deadline = makesNode && deadline < _earliestDeadline ? null : deadline,
            IsRecursive = request.Number(12) != 0,
            IsRefresh = request.Number(17) != 0,
        };
    }

    private static string Text(ProtoMessage message, ulong field) => RawText.Decode(message.Bytes(field).Span);
}

/// <summary>The types of upstream etcd's membership changes, with their numbers there. A promotion is an addition with a mark.</summary>
internal enum UpstreamChangeType
{
    Add = 0,
    Remove = 1,
    Update = 2,
    AddLearner = 3,
}
