using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Failover;

/// <summary>
/// Judges what the absence of machines means for etcd. It counts only votes, so no learner and no member that refills itself. A member
/// whose health or machine is unknown never counts as safe.
/// </summary>
public sealed class Quorum(RegistrySnapshot snapshot, EtcdHealth etcd)
{
    /// <summary>The members of the registry stand in while etcd does not list its own.</summary>
    private readonly MemberRow[] _voters = etcd.Members.IsEmpty
        ? [.. snapshot.MemberMachines.Select(one => new MemberRow(one.Key, "", "", one.Value, MemberRow.Unknown, etcd.Summary))]
        : [.. etcd.Members.Where(member => !member.IsLearner)];

    public int VoterCount => _voters.Length;

    /// <summary>True if most voters are healthy.</summary>
    public bool Holds => IsMajority(CountHealthy(_voters));

    public bool AreAllHealthy => _voters.Length > 0 && CountHealthy(_voters) == _voters.Length;

    /// <summary>Returns why etcd would stop without these machines, or null.</summary>
    public string? WhyLost(IReadOnlyCollection<string> machineIds)
    {
        var others = Without(machineIds);
        if (others.Length == _voters.Length || IsMajority(CountConnected(others)))
        {
            return null;
        }

        string cause = DescribeObstacle(others, _voters.Length) ?? $"{others.Length} of {_voters.Length} members would remain";
        return $"it has no quorum, because {cause}";
    }

    /// <summary>True if the silent members would be a majority, so that no other machine could tell that etcd has no quorum.</summary>
    public bool HidesLoss(IReadOnlyCollection<string> machineIds) => IsMajority(_voters.Length - CountHealthy(Without(machineIds)));

    /// <summary>
    /// Names an ill member, a cut link or a missing vote if the others would have no quorum without the machine's member. It returns null
    /// for an etcd of one or two healthy members, because that has no better moment.
    /// </summary>
    /// <param name="isRemoved">The member leaves for good, so the quorum is that of the others.</param>
    public string? WhyNeeded(string machineId, bool isRemoved = false)
    {
        var others = Without([machineId]);
        if (others.Length == _voters.Length)
        {
            return null;
        }

        int size = isRemoved ? others.Length : _voters.Length;
        if (CountConnected(others) <= size / 2)
        {
            return DescribeObstacle(others, size);
        }

        // A single voter would keep its quorum, but also the only whole copy of the store.
        return size == 1 ? ListVoteless().Select(DescribeVoteless).FirstOrDefault() : null;
    }

    /// <summary>Names the members that may run on one of these machines, because no machine is known to have them. Or null.</summary>
    public string? DescribeUnplaced(IReadOnlyCollection<string> machineIds)
    {
        string[] hosts = [.. _voters.Where(member => member.Machine.Length == 0).Select(member => member.Address)];
        if (hosts.Length == 0 || CountWithoutMember(machineIds) == 0)
        {
            return null;
        }

        return $"fleet cannot tell which machine runs the member of etcd at {string.Join(" or ", hosts.Order(StringComparer.Ordinal))}";
    }

    /// <summary>Returns why etcd may stop without these machines, although no member is known to be on some of them. Or null.</summary>
    public string? WhyAtRisk(IReadOnlyCollection<string> machineIds)
    {
        int unplaced = _voters.Count(member => member is { Machine: "", State: not MemberRow.Unhealthy });
        int mayBeLost = Math.Min(unplaced, CountWithoutMember(machineIds));
        if (mayBeLost == 0 || IsMajority(CountConnected(Without(machineIds)) - mayBeLost))
        {
            return null;
        }

        return $"{DescribeUnplaced(machineIds)}, and one more loss would cost the quorum ({etcd.Summary})";
    }

    /// <summary>Returns why the members cannot be listed, or null.</summary>
    public string? WhyUnlisted() => etcd.Members.IsEmpty ? $"etcd does not list its members ({etcd.Summary})" : null;

    /// <summary>Names the first of these members that is not healthy, or returns null. A removed member is not missed.</summary>
    public string? FindTrouble(IReadOnlyCollection<string> memberIds) =>
        memberIds.Count == 0 ? null : WhyUnlisted() ?? DescribeIll(etcd.Members.Where(member => memberIds.Contains(member.Id)));

    private static int CountHealthy(MemberRow[] members) => members.Count(member => member.State == MemberRow.Healthy);

    /// <summary>Returns the most votes that one of them could get. A leader must reach its voters, but they need not meet.</summary>
    private static int CountConnected(MemberRow[] members)
    {
        var healthy = Array.FindAll(members, member => member.State == MemberRow.Healthy);
        return healthy.Select(leader => healthy.Count(voter => !leader.IsCutFrom(voter))).DefaultIfEmpty().Max();
    }

    private static string DescribeVoteless(string host) => $"the member of etcd on {host} has no vote yet";

    private bool IsMajority(int count) => count > _voters.Length / 2;

    private MemberRow[] Without(IReadOnlyCollection<string> machineIds) =>
        Array.FindAll(_voters, member => !machineIds.Contains(member.Machine));

    private int CountWithoutMember(IEnumerable<string> machineIds) =>
        machineIds.Except(_voters.Concat(etcd.Members).Select(member => member.Machine)).Count();

    /// <summary>Returns the hosts of the learners, and the machines whose refill has removed the old member and added none yet.</summary>
    private string[] ListVoteless()
    {
        var betweenMembers = snapshot.Refills.Keys.Where(id => CountWithoutMember([id]) == 1 && !snapshot.HostOf(id).IsForgotten);
        return [.. etcd.Members.Where(member => member.IsLearner).Select(HostOf), .. betweenMembers.Select(id => NameOf(id) ?? id)];
    }

    /// <summary>Names what keeps these voters from being a majority of so many, if it can be repaired or waited for. Or null.</summary>
    private string? DescribeObstacle(MemberRow[] voters, int size)
    {
        string[] voteless = ListVoteless();
        bool wouldVotesHelp = voteless is not [] && voters.Length + voteless.Length > (size + voteless.Length) / 2;
        return DescribeIll(voters) ?? DescribeCut(voters) ?? (wouldVotesHelp ? DescribeVoteless(voteless[0]) : null);
    }

    private string? DescribeIll(IEnumerable<MemberRow> members) => (
        from member in members
        where member.State != MemberRow.Healthy
        let state = member.State == MemberRow.Unknown ? $"cannot be checked ({member.Detail})" : "is not healthy"
        select $"the member of etcd on {HostOf(member)} {state}").FirstOrDefault();

    private string? DescribeCut(MemberRow[] members) => (
        from one in members
        from other in members
        where one.IsCutFrom(other)
        select $"the members of etcd on {HostOf(one)} and {HostOf(other)} do not reach each other").FirstOrDefault();

    private string HostOf(MemberRow member) => NameOf(member.Machine) ?? member.Address;

    private string? NameOf(string machineId) => snapshot.HostOf(machineId).Name is { Length: > 0 } name ? name : null;
}
