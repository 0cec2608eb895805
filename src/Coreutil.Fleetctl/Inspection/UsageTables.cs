using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>The text of <c>fleetctl top</c>. A unit's CPU is a share of one core, and a machine's is a share of all its cores.</summary>
internal sealed class UsageTables(MachineUsage[] usages, IEnumerable<MachineEntry> machines)
{
    private readonly ILookup<string, MachineEntry> _machines = machines.ToLookup(machine => machine.Id);

    public string Format(string order, Terminal? terminal)
    {
        var machineRows =
            from machine in usages
            orderby RankOf(machine.Cpu / machine.Cores, machine.Memory) descending, HostOf(machine), machine.Id
            select (string[])
            [
                IdOf(machine), HostOf(machine), Percent(machine.Cpu / machine.Cores), machine.Cores is { } cores ? $"{cores}" : "-",
                Size(machine.Memory), Size(machine.MemoryTotal),
            ];
        var unitRows =
            from machine in usages
            from unit in machine.Units
            orderby RankOf(unit.Cpu, unit.Memory) descending, unit.Name, machine.Id
            select (string[])[unit.Name, IdOf(machine), HostOf(machine), Percent(unit.Cpu), Size(unit.Memory)];
        return Table([["MACHINE", "HOST", "CPU", "CORES", "MEMORY", "TOTAL"], .. machineRows], terminal) + "\n"
            + Table([["UNIT", "MACHINE", "HOST", "CPU", "MEMORY"], .. unitRows], terminal);

        double? RankOf(double? cpu, long? memory) => order switch
        {
            "cpu" => cpu,
            "memory" => memory,
            _ => null,
        };
    }

    /// <summary>Returns a sentence for each machine and unit without figures.</summary>
    public IEnumerable<string> ListGaps()
    {
        foreach (var machine in usages)
        {
            string legend = MachineLegend.Of(machine.Id, _machines[machine.Id], isFull: false);
            if (machine.Error is not null)
            {
                yield return $"Unable to measure machine {legend}: {machine.Error}";
            }

            foreach (var unit in machine.Units.Where(unit => unit.Error is not null))
            {
                yield return $"Unable to measure {unit.Name} on {legend}: {unit.Error}";
            }
        }
    }

    private static string Table(string[][] rows, Terminal? terminal)
    {
        string[][] plain = [.. rows.Select(row => row.Select(PlainText.Of).ToArray())];
        return terminal?.Table(plain, hasHeading: true) ?? ColumnWriter.Format(plain);
    }

    private static string IdOf(MachineUsage machine) => MachineLegend.ShortId(machine.Id, isFull: false);

    private static string Percent(double? share) => share?.ToString("0.0%", CultureInfo.InvariantCulture) ?? "-";

    private static string Size(double? bytes) => bytes switch
    {
        null => "-",
        >= 1 << 30 => FormattableString.Invariant($"{bytes / (1 << 30):0.0}G"),
        _ => FormattableString.Invariant($"{bytes / (1 << 20):0.0}M"),
    };

    private string HostOf(MachineUsage machine) => MachineLegend.HostOf(machine.Id, _machines[machine.Id]);
}
