using System.CommandLine;
using Coreutil.Supervisor;

namespace Coreutil.Applets.Unitctl.Commands;

internal static class ReexecCommand
{
    public static Command Create(UnitctlSession session)
    {
        var command = new Command("daemon-reexec", "Replace unitd by its program on disk; units go on");
        command.SetAction((parsed, cancel) => session.TryAsync(async () =>
        {
            await new UnitdUpgrade(Path.GetFullPath(parsed.GetRequiredValue(session.Options.StateDirectory))).RefuseIfTooOldAsync(cancel);
            return await session.CallAsync(parsed, new() { Verb = command.Name }, cancel);
        }));
        return command;
    }
}
