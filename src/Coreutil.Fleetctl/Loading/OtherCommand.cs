using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Gives a container the command of <c>run --command</c>. It keeps its image, inputs and placement, but serves nobody.</summary>
internal static class OtherCommand
{
    /// <exception cref="FleetApiException">The unit is no container, or the command has no words.</exception>
    public static UnitFile Apply(string unit, UnitFile file, string command)
    {
        if (!file.HasSection(ContainerSection.Stored))
        {
            throw new FleetApiException($"{unit}: only a container takes --command: use 'fleetctl exec', or a file with that ExecStart=");
        }

        if (ContainerKeys.Find("Exec")!.Split(command) is not [_, ..] words)
        {
            throw new FleetApiException("--command is empty, or has a quote that is not closed");
        }

        string line = string.Join(' ', words.Select(CommandWords.AsText).Select(CommandWords.Quote));
        UnitOption[] added = [new(ContainerSection.Stored, "Exec", line), new(ContainerSection.Stored, "HealthCmd", "none")];
        return new([.. file.Options.Where(IsKept), .. added]);
    }

    private static bool IsKept(UnitOption option) => option.Section switch
    {
        XFleetRequirements.Section => XFleetRequirements.SuitsAnyCommand(option.Name),
        ContainerSection.Stored => option.Name is not ("Exec" or "Notify") && !option.Name.StartsWith("Health", StringComparison.Ordinal),

        // The end of the run must not clean up for the server, which may still run.
        "Service" => option.Name is not ("Type" or "Restart" or "ExecStartPost" or "ExecStop" or "ExecStopPost" or "RuntimeDirectory"),
        _ => true,
    };
}
