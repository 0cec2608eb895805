using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Api.V2;

/// <summary>A request to /v2/keys in typed form. It depends only on the request's text and the time.</summary>
internal abstract record KeysRequest
{
    /// <summary>A huge TTL overflows and can give a deadline before this date. Upstream etcd then treats the key as permanent (etcd.md §1.8).</summary>
    private static readonly DateTimeOffset _earliestDeadline = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private static readonly string[] _booleans = ["recursive", "sorted", "wait", "dir", "quorum", "stream"];

    private KeysRequest()
    {
    }

    public sealed record Read(string Key, bool IsRecursive, bool IsQuorum) : KeysRequest;

    /// <param name="IsBatch">A long poll may answer with several past events. This is an addition of coreutil.</param>
    public sealed record Watch(string Key, bool IsRecursive, bool IsStream, ulong SinceIndex, bool IsBatch = false) : KeysRequest;

    public sealed record Write(StoreCommand Command) : KeysRequest
    {
        /// <summary>The further refreshes of a <see cref="RefreshBatch"/>.</summary>
        public IReadOnlyList<StoreCommand> Further { get; init; } = [];

        /// <summary>A removal is refused if anything has changed there after this index. 0: no such condition.</summary>
        public ulong UnchangedSince { get; init; }

        /// <summary>A creation is refused if this other key exists.</summary>
        public string? UnlessExists { get; init; }
    }

    /// <summary>The request, or the first error in upstream etcd's order of checks (etcd.md §1.2).</summary>
    public static (KeysRequest? Request, EtcdError? Refusal) Parse(string method, string key, FormValues form, DateTimeOffset now)
    {
        if (form.Failure is { } failure)
        {
            return Refuse(EtcdErrorCode.InvalidForm, failure);
        }

        if (key.AsSpan().Count('/') > KeyPath.MaximumDepth)
        {
            return Refuse(EtcdErrorCode.InvalidField, $"a key has at most {KeyPath.MaximumDepth} components");
        }

        if (!TryNumber(form["prevIndex"], out ulong prevIndex))
        {
            return Refuse(EtcdErrorCode.IndexNotNumber, "invalid value for \"prevIndex\"");
        }

        if (!TryNumber(form["waitIndex"], out ulong waitIndex))
        {
            return Refuse(EtcdErrorCode.IndexNotNumber, "invalid value for \"waitIndex\"");
        }

        foreach (string name in _booleans)
        {
            if (IsBadBoolean(form[name]))
            {
                return Refuse(EtcdErrorCode.InvalidField, $"invalid value for \"{name}\"");
            }
        }

        bool isWait = Flag(form["wait"]);
        if (isWait && method != "GET")
        {
            return Refuse(EtcdErrorCode.InvalidField, "\"wait\" can only be used with GET requests");
        }

        if (form["prevValue"] is "")
        {
            return Refuse(EtcdErrorCode.PrevValueRequired, "\"prevValue\" cannot be empty");
        }

        ulong? ttl = null;
        if (form["ttl"] is { Length: > 0 } ttlText)
        {
            if (!TryNumber(ttlText, out ulong seconds))
            {
                return Refuse(EtcdErrorCode.TtlNotNumber, "invalid value for \"ttl\"");
            }

            ttl = seconds;
        }

        if (IsBadBoolean(form["prevExist"]))
        {
            return Refuse(EtcdErrorCode.InvalidField, "invalid value for prevExist");
        }

        if (IsBadBoolean(form["refresh"]))
        {
            return Refuse(EtcdErrorCode.InvalidField, "invalid value for refresh");
        }

        bool isRefresh = Flag(form["refresh"]);
        if (isRefresh && form.Bytes("value") is { Length: > 0 })
        {
            return Refuse(EtcdErrorCode.RefreshValue, "A value was provided on a refresh");
        }

        if (isRefresh && ttl is null)
        {
            return Refuse(EtcdErrorCode.RefreshTtlRequired, "No TTL value set");
        }

        if (method is "GET" or "HEAD")
        {
            // A quorum read is answered at once, even if the client also asked to wait.
            bool isWatch = isWait && !Flag(form["quorum"]);
            return (isWatch
                ? new Watch(key, Flag(form["recursive"]), Flag(form["stream"]), waitIndex, form["x-batch"] == "true")
                : new Read(key, Flag(form["recursive"]), Flag(form["quorum"])), null);
        }

        string prevValue = method == "POST" ? "" : form["prevValue"] ?? "";
        bool? prevExist = method == "PUT" && form["prevExist"] is { } word ? Flag(word) : null;
        var action = StoreCommand.ActionOf(method, prevExist, prevValue.Length > 0 || prevIndex > 0);
        var command = new StoreCommand(action, key, now)
        {
            Value = form.Bytes("value") ?? default,
            IsDirectory = Flag(form["dir"]),
            IsRecursive = Flag(form["recursive"]),
            IsRefresh = isRefresh && method == "PUT",
            Deadline = Deadline(ttl, now),
            PrevValue = prevValue,
            PrevIndex = method == "POST" ? 0 : prevIndex,
        };
        if (method == "DELETE")
        {
            return TryNumber(form["x-unchangedSince"], out ulong since)
                ? (new Write(command) { UnchangedSince = since }, null)
                : Refuse(EtcdErrorCode.IndexNotNumber, "invalid value for \"x-unchangedSince\"");
        }

        if (prevExist == false && form["x-unlessExists"] is { } marker)
        {
            return (new Write(command) { UnlessExists = GoPath.CleanRequest(marker) }, null);
        }

        bool mayBeBatch = command is { IsRefresh: true, Action: StoreAction.CompareAndSwap, PrevIndex: 0 };
        return mayBeBatch ? ParseBatch(command, form) : (new Write(command), null);
    }

    private static (KeysRequest?, EtcdError?) ParseBatch(StoreCommand first, FormValues form)
    {
        var further = new List<StoreCommand>();
        while (form[RefreshBatch.KeyField(further.Count)] is { } key)
        {
            if (further.Count == RefreshBatch.MostKeys)
            {
                return Refuse(EtcdErrorCode.InvalidField, $"a refresh has at most {RefreshBatch.MostKeys} further keys");
            }

            if (key.AsSpan().Count('/') > KeyPath.MaximumDepth)
            {
                return Refuse(EtcdErrorCode.InvalidField, $"a key has at most {KeyPath.MaximumDepth} components");
            }

            if (form[RefreshBatch.ValueField(further.Count)] is not { Length: > 0 } value)
            {
                return Refuse(EtcdErrorCode.PrevValueRequired, $"\"{RefreshBatch.ValueField(further.Count)}\" cannot be empty");
            }

            // The rights are checked for the clean name, as for the key of a path.
            further.Add(first with { Key = GoPath.CleanRequest(key), PrevValue = value });
        }

        return (new Write(first) { Further = further }, null);
    }

    /// <summary>The nanoseconds since 1970 overflow as in Go, so a huge TTL can give a deadline in the past.</summary>
    private static DateTimeOffset? Deadline(ulong? ttlSeconds, DateTimeOffset now)
    {
        if (ttlSeconds is not { } seconds)
        {
            return null;
        }

        long epoch = (now - DateTimeOffset.UnixEpoch).Ticks;
        long nanoseconds = unchecked((epoch * TimeSpan.NanosecondsPerTick) + ((long)seconds * 1_000_000_000));
        var deadline = DateTimeOffset.UnixEpoch.AddTicks(nanoseconds / TimeSpan.NanosecondsPerTick);

        // On a machine without a clock the date is 1970, and the leader's date applies to all members. Locks must expire there too.
        return deadline < _earliestDeadline && deadline < now ? null : deadline;
    }

    /// <summary>A missing number is 0.</summary>
    private static bool TryNumber(string? text, out ulong number) => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out number) || text is null;

    private static bool IsBadBoolean(string? text) => text is not null && GoFlags.ParseBoolean(text) is null;

    private static bool Flag(string? text) => text is not null && GoFlags.ParseBoolean(text) == true;

    private static (KeysRequest?, EtcdError?) Refuse(EtcdErrorCode code, string cause) => (null, new EtcdError(code, cause, 0));
}
