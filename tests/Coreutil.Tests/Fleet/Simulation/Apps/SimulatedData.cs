namespace Coreutil.Tests.Fleet.Simulation.Apps;

/// <summary>One start of a program on a volume or a state directory.</summary>
/// <param name="Data">The name of the volume, or the path of the directory.</param>
/// <param name="Serial">The number that the program has appended. It counts the uses in the whole fleet, from 1.</param>
/// <param name="Found">The last number in this machine's copy before, or 0 if the copy was empty.</param>
internal sealed record DataUse(string Unit, string Machine, string Data, int Serial, int Found);

/// <summary>The volumes and state directories on the disks of all machines. They outlast units and reboots.</summary>
internal sealed class SimulatedData
{
    private readonly List<DataUse> _uses = [];

    public IReadOnlyList<DataUse> Uses => _uses;

    /// <summary>Lets a starting program append a serial number to each of its volumes and directories.</summary>
    public void Append(string machine, SimulatedUnit unit)
    {
        foreach (string data in unit.Data)
        {
            int found = _uses.FindLast(use => use.Machine == machine && use.Data == data)?.Serial ?? 0;
            _uses.Add(new(unit.Name, machine, data, _uses.Count + 1, found));
        }
    }
}
