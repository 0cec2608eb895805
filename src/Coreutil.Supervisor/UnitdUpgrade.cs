using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;

namespace Coreutil.Supervisor;

/// <summary>Brings a running unitd to the version of this program. Nothing restarts a unitd, so it can be of any age.</summary>
public sealed class UnitdUpgrade(string stateDirectory)
{
    private readonly UnitdClient _unitd = new(Path.Combine(stateDirectory, UnitdOptions.SocketName));

    private string Unitctl => $"unitctl --state-dir {stateDirectory}";

    /// <summary>
    /// Makes a unitd of another version execute its program on disk, which restarts no unit. Returns null, or a warning if it still has
    /// another version. That is no error, because the units need their fleetd, and the next start tries again.
    /// </summary>
    /// <exception cref="UnitdException">unitd does not answer, or is too old.</exception>
    public async Task<string?> TryAsync(CancellationToken cancel)
    {
        // A successor would not go on with the shutdown.
        var before = await PingAsync(cancel);
        if (before.Version == ProgramVersion.Current || before.Text == UnitdReply.Stopping)
        {
            return null;
        }

        await RefuseIfTooOldAsync(cancel);
        var reply = await _unitd.CallAsync(new() { Verb = "daemon-reexec" }, cancel);
        if (reply.ExitCode != 0)
        {
            return $"unitd keeps another version than {ProgramVersion.Current} until '{Unitctl} daemon-reexec' succeeds. {reply.Error}";
        }

        if ((await PingAsync(cancel)).Version != ProgramVersion.Current)
        {
            return $"unitd was started from a program of another version than {ProgramVersion.Current}: "
                + $"replace that file too, and run '{Unitctl} daemon-reexec'";
        }

        return null;
    }

    /// <summary>
    /// Call it before <c>daemon-reexec</c>. A unitd whose states have no results of starts may pass its units on in a way that this program
    /// does not read.
    /// </summary>
    /// <exception cref="UnitdException">unitd does not answer, or is too old.</exception>
    public async Task RefuseIfTooOldAsync(CancellationToken cancel)
    {
        var reply = await _unitd.CallAsync(new() { Verb = "states", Names = ["default.target"] }, cancel);
        if (reply.Units.All(row => row.LastStart is null))
        {
            throw new UnitdException(
                $"the running unitd is too old to hand over its units: stop it and them with '{Unitctl} poweroff', and start again");
        }
    }

    private Task<UnitdReply> PingAsync(CancellationToken cancel) => _unitd.CallAsync(new() { Verb = "ping" }, cancel);
}
