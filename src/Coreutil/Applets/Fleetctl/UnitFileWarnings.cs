using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Jobs;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl;

/// <summary>Warns about settings of a unit file that will have no effect. As in fleet 1.0, the unit is still created.</summary>
internal sealed class UnitFileWarnings(AppletContext context)
{
    private readonly UnitVerifier _verifier = new(HostFacts.Specifiers()) { IsForOtherMachines = true };

    // Several instances may be links to the same template.
    private readonly HashSet<string> _texts = new(StringComparer.Ordinal);

    public async Task TellAsync(string name, string path, string text, CancellationToken cancel)
    {
        if (_texts.Add(text))
        {
            foreach (var problem in Find(_verifier, name, path, text))
            {
                await context.Error.WriteLineAsync(string.Create(CultureInfo.InvariantCulture, $"{path}:{problem.Line}: {problem.What}").AsMemory(), cancel);
            }
        }
    }

    internal static ImmutableArray<UnitProblem> Find(UnitVerifier verifier, string name, string path, string text) =>
    [
        .. UnitFileReader.Read(text).Options
            .Select(placed => (placed.Line, placed.Column, What: FindRequirementProblem(placed.Option)))
            .Where(placed => placed.What is not null)
            .Select(placed => new UnitProblem(placed.Line, placed.Column, placed.What!))
            .Concat(verifier.Verify(name, path, text))
            .OrderBy(problem => problem.Line),
    ];

    /// <summary>
    /// Finds misspelt names. systemd ignores unknown sections with X-, and fleet ignores unknown settings, so the unit could run on any machine.
    /// </summary>
    private static string? FindRequirementProblem(UnitOption option)
    {
        if (option.Section != XFleetRequirements.Section)
        {
            bool isMeant = option.Section.StartsWith("X-", StringComparison.Ordinal) && Spelling.Nearest(option.Section, [XFleetRequirements.Section]) is not null;
            return isMeant ? $"unknown section [{option.Section}], did you mean [{XFleetRequirements.Section}]?" : null;
        }

        return XFleetRequirements.Names.Contains(option.Name) ? null
            : $"unknown setting {option.Name}={(Spelling.Nearest(option.Name, XFleetRequirements.Names) is { } meant ? $", did you mean {meant}=?" : $" in [{option.Section}]")}";
    }
}
