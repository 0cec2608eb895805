using Coreutil.Applets.Unitctl;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor.Loading;

namespace Coreutil.Applets.Fleetctl;

/// <summary>Warns about settings of a unit file that will have no effect. As in fleet 1.0, the unit is still created.</summary>
internal sealed class UnitFileWarnings(AppletContext context)
{
    private readonly UnitVerifier _verifier = new(HostFacts.Specifiers()) { IsForOtherMachines = true };

    // Several instances may be links to the same template.
    private readonly HashSet<string> _files = new(StringComparer.Ordinal);

    /// <param name="filled">The text after its placeholders were filled.</param>
    public async Task TellAsync(string name, UnitArguments.Source source, CancellationToken cancel, string? filled = null)
    {
        if (source.Text is not { } text || !_files.Add(FinalTargetOf(Path.GetFullPath(source.Path))))
        {
            return;
        }

        if (text.Warning is { } warning)
        {
            await context.Error.WriteLineAsync(warning.AsMemory(), cancel);
        }

        foreach (var problem in UnitFileProblems.Find(_verifier, name, source.Path, filled ?? text.WithOwnLineEnds))
        {
            await context.Error.WriteLineAsync($"{source.Path}:{problem.Line}: {problem.What}".AsMemory(), cancel);
        }
    }

    private static string FinalTargetOf(string path) => File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;
}
