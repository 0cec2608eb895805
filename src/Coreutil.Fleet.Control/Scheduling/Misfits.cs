using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Spares a pass the search through all machines for a job that had no place in the pass before. Whether a job without partners fits a
/// machine depends on that machine alone, so only a machine that has changed since then can take it.
/// </summary>
/// <param name="known">The unchanged jobs that had no place.</param>
/// <param name="changed">The machines that have changed between the two passes.</param>
internal sealed class Misfits(IReadOnlySet<string> known, IEnumerable<string> changed)
{
    /// <summary>The jobs that have no place in this pass.</summary>
    public HashSet<string> Found { get; } = new(StringComparer.Ordinal);

    /// <inheritdoc cref="Board.Choose"/>
    public MachineState? Choose(Job job, Board board, Func<MachineState, bool> fits)
    {
        bool isAlone = board.PartnersOf(job).Count == 0;
        var candidates = changed.Concat(board.Changed).Select(board.Machines.GetValueOrDefault).OfType<MachineState>();
        bool isHopeless = isAlone && known.Contains(job.Name) && !candidates.Any(fits);
        var best = isHopeless ? null : board.Choose(job.Service, job.Requirements.Resources, fits);
        if (best is null && isAlone)
        {
            Found.Add(job.Name);
        }

        return best;
    }
}
