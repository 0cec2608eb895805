using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Explains that signed units were removed in fleet 0.12. Like upstream fleetctl, it exits with 2.</summary>
internal static class VerifyCommand
{
    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("verify", "") { units };
        command.Hidden = true;
        command.SetAction(async (_, cancel) =>
        {
            await session.Context.Error.WriteLineAsync("Command \"verify\" is deprecated, DEPRECATED - No longer works".AsMemory(), cancel);
            await session.Context.Error.WriteLineAsync("WARNING: The signed/verified units feature is DEPRECATED and cannot be used.".AsMemory(), cancel);
            return ExitCode.Usage;
        });
        return command;
    }
}
