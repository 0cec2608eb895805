using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client.Health;

namespace Coreutil.Fleet.Overview;

/// <summary>The members of etcd in the overview.</summary>
/// <param name="Summary">The words after "etcd:", such as "2 of 3 members healthy".</param>
/// <param name="Members">Empty if the members could not be listed.</param>
public sealed record EtcdHealth(string Summary, ImmutableArray<MemberRow> Members)
{
    public static EtcdHealth Unchecked { get; } = Unknown("the members have not been asked yet");

    public static EtcdHealth Unknown(string why) => new($"health unknown: {why}", []);

    public static EtcdHealth Of(IEnumerable<MemberRow> rows)
    {
        ImmutableArray<MemberRow> members = [.. rows.OrderBy(member => member.Id, StringComparer.Ordinal)];
        var voters = members.RemoveAll(member => member.IsLearner);
        string learners = (members.Length - voters.Length) switch
        {
            0 => "",
            1 => ", and 1 learner without a vote",
            var count => $", and {count} learners without a vote",
        };
        return new(Summarize(voters) + learners, members);
    }

    public bool Equals(EtcdHealth? other) => other is not null && Summary == other.Summary && Members.SequenceEqual(other.Members);

    public override int GetHashCode() => Summary.GetHashCode(StringComparison.Ordinal);

    private static string Summarize(ImmutableArray<MemberRow> voters)
    {
        int healthy = voters.Count(member => member.State == MemberRow.Healthy);
        int unknown = voters.Count(member => member.State == MemberRow.Unknown);
        string all = voters.Length == 1 ? "1 member" : $"{voters.Length} members";
        if (unknown == voters.Length)
        {
            return $"health of {all} unknown";
        }

        return unknown == 0 ? $"{healthy} of {all} healthy" : $"{healthy} of {all} healthy, {unknown} unknown";
    }
}

/// <param name="Address">The host of the member's peer URL, because its client URLs may all name localhost.</param>
/// <param name="Machine">The ID of the machine on the member's host. Empty if no fleetd is known to have run there.</param>
/// <param name="Detail">Why the member is not healthy, why that is unknown, or the alarm of a healthy member.</param>
public sealed record MemberRow(string Id, string Name, string Address, string Machine, string State, string Detail)
{
    public const string Healthy = "healthy";
    public const string Unhealthy = "unhealthy";
    public const string Unknown = "unknown";

    private static readonly string[] _wordsOfSilence = ["does not answer member", "does not answer in time", "dial tcp", "never started"];

    /// <summary>The member cannot be reached. Without a quorum the others are unhealthy too, but they give their own reasons.</summary>
    [JsonIgnore]
    public bool IsSilent => State == Unhealthy && Has(HealthReport.Unreachable, _wordsOfSilence);

    /// <summary>The member has no vote, because it still catches up or waits for its promotion.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLearner { get; init; }

    /// <inheritdoc cref="HealthReport.Codes"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Codes { get; init; }

    /// <inheritdoc cref="HealthReport.Unheard"/>
    [JsonIgnore]
    public string? Unheard { get; init; }

    internal bool IsCutFrom(MemberRow other) => Misses(other) || other.Misses(this);

    private bool Misses(MemberRow other) => Unheard?.Split(' ').Contains(other.Id) == true;

    /// <param name="words">What a member without codes says instead.</param>
    internal bool Has(string code, string[] words) =>
        Codes?.Split(' ').Contains(code) ?? words.Any(phrase => Detail.Contains(phrase, StringComparison.Ordinal));

    public static MemberRow Of(CheckedMember found, string machine)
    {
        var (state, detail) = found.Report switch
        {
            { Doubt: { } doubt } => (Unknown, doubt),
            { IsHealthy: true, Alarm: var alarm } => (Healthy, alarm ?? (found.Member.IsLearner ? "it is a learner, and has no vote" : "")),
            { Reason: var reason } => (Unhealthy, reason ?? "it gives no reason: see its log"),
        };
        return new(found.Member.IdText, found.Member.Name, found.Member.PeerHost, machine, state, detail)
        {
            IsLearner = found.Member.IsLearner,
            Codes = found.Report.Codes,
            Unheard = found.Report.Unheard,
        };
    }
}
