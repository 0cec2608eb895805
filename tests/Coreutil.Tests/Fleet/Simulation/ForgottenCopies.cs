namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// The copies of units that ran when the store returned without its data. The new registry cannot know which of two such copies
/// had been given up, so it may keep either. It knows about every later copy.
/// </summary>
internal sealed class ForgottenCopies
{
    private readonly HashSet<(string Machine, string Unit)> _copies = [];

    public void Add(string machine, string unit) => _copies.Add((machine, unit));

    public void RemoveEnded(string machine, Func<string, bool> isRunning) =>
        _copies.RemoveWhere(copy => copy.Machine == machine && !isRunning(copy.Unit));

    /// <summary>Records a stop. Returns true if the lost data explains it, because another forgotten copy stays.</summary>
    public bool ExcuseStop(string machine, string unit) => _copies.Remove((machine, unit)) && _copies.Any(copy => copy.Unit == unit);
}
