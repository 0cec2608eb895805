using Coreutil.Tests.Applets.Fleetctl;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

/// <summary>The steps that the tests of several users share.</summary>
internal static class TwoApps
{
    public static string Deploy(this ScriptedFleet fleet, string app, params (string Unit, string Text)[] files) =>
        $"deploy --app {app} --prune {AppScripts.Fill(fleet.Write($"{Guid.NewGuid():N}", "") + ".d", files)}";

    /// <summary>Begins a deployment that stays in its first batch until it is aborted.</summary>
    public static void Hold(this ScriptedFleet fleet, string line)
    {
        var (exit, screen) = fleet.Begin($"{line} --wait 1h --timeout 1h");
        fleet.Pass(10);
        Assert.False(exit.IsCompleted, screen.Error);
    }

    public static string Proceeds(this ScriptedFleet fleet, string line)
    {
        string text = fleet.Type(line);
        Assert.DoesNotContain("Waiting ", text, StringComparison.Ordinal);
        return text;
    }

    /// <summary>Begins a command that must wait, for longer than its ticket lasts.</summary>
    public static (Task<int> Exit, Screen Screen) Waits(this ScriptedFleet fleet, string line, string reason)
    {
        var command = fleet.Begin(line);
        fleet.Pass(20);
        Assert.False(command.Exit.IsCompleted, command.Screen.Output + command.Screen.Error);
        command.Screen.Error.Says(reason);
        return command;
    }

    public static int End(this ScriptedFleet fleet, (Task<int> Exit, Screen Screen) command)
    {
        fleet.Until(() => command.Exit.IsCompleted);
        return command.Exit.GetAwaiter().GetResult();
    }

    /// <summary>Runs the only command of a message that begins with these words.</summary>
    public static string Paste(this ScriptedFleet fleet, string text, string verb)
    {
        string[] commands = Array.FindAll(text.Split('\''), part => part.StartsWith($"fleetctl {verb}", StringComparison.Ordinal));
        Assert.True(commands.Length == 1, text);
        return fleet.Type(commands[0]["fleetctl ".Length..]);
    }

    public static string WriteVault(this ScriptedFleet fleet) => fleet.Write("vault", "RESTIC_REPOSITORY=/vault\nRESTIC_PASSWORD=word\n");
}
