using System.Net;

namespace Coreutil.Fleetctl.Setup;

/// <summary>What <c>survey</c> of host-steps.sh has found on one host. Other lines, such as a greeting, do not count.</summary>
/// <param name="isWorker">The role that the command line gives it.</param>
internal sealed class HostSurvey(RemoteHost host, bool isWorker, string[] lines)
{
    private readonly ILookup<string, string> _facts = lines.Select(line => line.Split('=', 2)).ToLookup(pair => pair[0], pair => pair[^1]);

    public RemoteHost Host => host;

    public bool IsWorker => isWorker;

    /// <summary>False also after a join that has written only some of its files.</summary>
    public bool IsInCluster => this["cluster"].Length > 0 && this["stage"] != "Joining";

    public Version? Version => Version.TryParse(this["version"], out var version) ? version : null;

    public IEnumerable<string> Addresses => _facts["address"];

    /// <summary>The rows of <c>coreutil setup list</c>. There are none while the host cannot read its cluster.</summary>
    public IEnumerable<(string Id, string Address, string State)> Machines => _facts["machine"]
        .Select(row => row.Split(['\t', ' '], StringSplitOptions.RemoveEmptyEntries))
        .Select(cells => (Id: cells[0].TrimEnd('.'), Address: cells[1], State: cells[^2]))
        .Where(machine => machine.State != "removed");

    public string this[string fact] => _facts[fact].FirstOrDefault("");

    public bool Has(string thing) => _facts["has"].Contains(thing);

    public bool HasId(string beginning) => this["id"].StartsWith(beginning, StringComparison.Ordinal);

    public string? AddressIn(IPNetwork network) =>
        Addresses.FirstOrDefault(one => IPAddress.TryParse(one, out var ip) && network.Contains(ip));
}
