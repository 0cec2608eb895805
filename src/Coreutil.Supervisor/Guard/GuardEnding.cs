using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Guard;

/// <summary>Decides whether the guard ends when unitd has ended.</summary>
internal sealed class GuardEnding
{
    /// <summary>If unitd is killed this often while it stops the units, the guard gives up.</summary>
    private const int MostLossesAtTheEnd = 3;

    private int _losses;

    /// <summary>Returns the exit code of the guard. Returns null if the guard must start another unitd.</summary>
    /// <param name="exit">How unitd has ended.</param>
    /// <param name="hasBeenUp">True if this unitd or an earlier one was ready. Otherwise its arguments were wrong, and the operator reads its message.</param>
    /// <param name="isAsked">True if the end was requested.</param>
    public int? CodeAfter(ProcessExit exit, bool hasBeenUp, bool isAsked)
    {
        bool hasExited = exit.Kind == ProcessExitKind.Exited;
        _losses += isAsked ? 1 : 0;
        return hasExited && (exit.Status == 0 || !hasBeenUp) ? exit.Status
            : _losses < MostLossesAtTheEnd && (hasBeenUp || !isAsked) ? null
            : hasExited ? exit.Status : 128 + exit.Status;
    }
}
