using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Failover;

/// <summary>Judges what the absence of machines means for etcd.</summary>
internal sealed class Quorum(RegistrySnapshot snapshot, EtcdHealth etcd)
{
    /// <summary>The members of the registry stand in while etcd does not list its own.</summary>
    private readonly MemberRow[] _members = etcd.Members.IsEmpty
        ? [.. snapshot.MemberMachines.Select(one => new MemberRow(one.Key, "", "", one.Value, MemberRow.Unknown, etcd.Summary))]
        : [.. etcd.Members];

    /// <summary>Returns why etcd would stop without these machines, or null.</summary>
    public string? WhyLost(IReadOnlyCollection<string> machineIds)
    {
        var others = Array.FindAll(_members, member => !machineIds.Contains(member.Machine));
        int healthy = others.Count(member => member.State == MemberRow.Healthy);
        if (others.Length == _members.Length || healthy > _members.Length / 2)
        {
            return null;
        }

        string cause = DescribeIll(others) ?? $"{others.Length} of {_members.Length} members would remain";
        return $"it has no quorum, because {cause}";
    }

    /// <summary>Returns why the machine's member must not stop now, or null. No two members are ever down by choice.</summary>
    public string? WhyNeeded(string machineId) =>
        _members.Any(member => member.Machine == machineId) ? DescribeIll(_members.Where(member => member.Machine != machineId)) : null;

    public string? FindTrouble(string machineId) => DescribeIll(_members.Where(member => member.Machine == machineId));

    private string? DescribeIll(IEnumerable<MemberRow> members) => (
        from member in members
        where member.State != MemberRow.Healthy
        let host = snapshot.HostOf(member.Machine).Name is { Length: > 0 } name ? name : member.Address
        let state = member.State == MemberRow.Unknown ? $"cannot be checked ({member.Detail})" : "is not healthy"
        select $"the member of etcd on {host} {state}").FirstOrDefault();
}
