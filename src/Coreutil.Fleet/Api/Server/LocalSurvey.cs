using Coreutil.Etcd.Client;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Asks the unit manager and the members of etcd, with requests that need no quorum.</summary>
internal sealed class LocalSurvey(
    string machineId, IUnitManager manager, LocalUnits units, EtcdSurvey members, IKeysApi keys, RegistryKeys paths)
{
    public async Task<LocalView> ReadAsync(CancellationToken cancel)
    {
        var states = await manager.ReadStatesAsync([.. await ListAsync(cancel)], cancel);
        var rows = states.Select(unit => new LocalUnitRow(unit.Key, unit.Value.ActiveState, unit.Value.SubState));
        var etcd = await members.ReadAsync(cancel);
        etcd = etcd with { Members = [.. await Task.WhenAll(etcd.Members.Select(member => WithHostNameAsync(member, cancel)))] };
        return new(machineId, Environment.MachineName, etcd, [.. rows.OrderBy(row => row.Name, StringComparer.Ordinal)]);
    }

    /// <summary>True for a unit of the fleet on this machine. The other units of the host must stay closed.</summary>
    /// <param name="askedMachine">Empty if the request names none.</param>
    public async Task<bool> HasAsync(string unit, string askedMachine, CancellationToken cancel) =>
        (askedMachine.Length == 0 || askedMachine == machineId) && (await ListAsync(cancel)).Contains(unit);

    /// <summary>The agent of a fleetd that has started without a quorum has not read its units yet.</summary>
    private async Task<IEnumerable<string>> ListAsync(CancellationToken cancel) =>
        (units.Current.IsEmpty ? await units.ReadAsync(cancel) : units.Current).Keys;

    /// <summary>The packaged etcd has the machine's ID as its name, which tells a user little.</summary>
    private async Task<MemberRow> WithHostNameAsync(MemberRow member, CancellationToken cancel)
    {
        try
        {
            var recorded = member.Machine.Length == 0 ? null : await keys.FindAsync(paths.Host(member.Machine), new(), cancel);
            return RegistryJson.ReadHost(recorded?.Value ?? "{}") is { Name: [_, ..] name } ? member with { Name = name } : member;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            return member;
        }
    }
}
