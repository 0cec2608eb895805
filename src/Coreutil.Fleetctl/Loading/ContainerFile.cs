using System.Text.RegularExpressions;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Makes a service of a <c>.container</c> file. It settles all that depends on the file's directory.</summary>
internal sealed partial class ContainerFile(string directory)
{
    private const int MostNamed = 20;

    // The lines that ship relative paths.
    private readonly List<UnitOption> _fetches = [];

    /// <exception cref="FleetApiException">The file is refused. The message names each faulty line.</exception>
    public static UnitFile Convert(string path, string text, BuildFile? build = null)
    {
        string unit = ContainerPaths.AsService(Path.GetFileName(path));
        var parsed = QuadletFiles.Parse(path, text);
        var typed = parsed.File.Options.Select(one => build is not null && one.Name == "Image" ? one with { Value = build.Tags[0] } : one);
        var file = ContainerSection.AsStored(new([.. typed]));
        var refusals =
            from problem in XFleetWarnings.FindInContainer(unit, file)
            where problem.IsRefusal
            select $"{path}:{Math.Max(1, parsed.Lines.ElementAtOrDefault(problem.Option))}: {problem.What}";
        if (string.Join('\n', refusals.Take(MostNamed)) is { Length: > 0 } reasons)
        {
            throw new FleetApiException(reasons);
        }

        var converter = new ContainerFile(UnitSource.DirectoryOf(path));
        UnitOption[] options = [.. file.Options.Select(converter.Settle).OfType<UnitOption>()];
        return new([.. options, .. AliasesOf(unit, file), .. converter._fetches]);
    }

    /// <summary>Removes what only the unit itself may have, so that <c>run</c> takes neither its place nor its clients.</summary>
    public static UnitFile ForRun(UnitFile file) => new(file.Options.RemoveAll(option =>
        option is { Section: ContainerSection.Stored, Name: "ContainerName" or "NetworkAlias" or "PublishPort" }));

    /// <summary>The containers of a network find each other by the names in their files, also with an application's prefix.</summary>
    private static IEnumerable<UnitOption> AliasesOf(string unit, UnitFile file)
    {
        var container = ContainerSection.Of(unit, file)!;
        string[] names = UnitName.IsTemplate(unit) || UnitName.IsInstance(unit)
            ? [UnitName.Prefix(unit)]
            : [UnitName.Prefix(unit), container.Name];
        return container.NamedNetworks.Any()
            ? names.Except(container.All("NetworkAlias")).Select(name => new UnitOption(ContainerSection.Stored, "NetworkAlias", name))
            : [];
    }

    private UnitOption? Settle(UnitOption option)
    {
        if (option.Value.Length == 0)
        {
            return option;
        }

        string[] values = ContainerKeys.Find(option.Name)?.Split(option.Value) ?? [];
        string settled = (option.Section, option.Name) switch
        {
            (ContainerSection.Stored, "Volume") => $"{Settle(ContainerVolume.Parse(values[0]))}",
            (ContainerSection.Stored, "Network") => $"{Settle(ContainerNetwork.Parse(values[0]))}",
            (ContainerSection.Stored, "EnvironmentFile") => string.Join(' ', values.Select(Ship).Select(CommandWords.Quote)),
            _ when UnitReferences.AreIn(option) => UnitReferences.Replace(option.Value, UnitOf).Trim(),
            _ => option.Value,
        };

        // An empty line would remove those before it.
        return settled.Length == 0 ? null : option with { Value = settled };
    }

    private ContainerVolume Settle(ContainerVolume volume) =>
        volume with { Source = volume.IsNamed ? QuadletFiles.NameOf(volume.Source, "Volume", directory) : Ship(volume.Source) };

    private ContainerNetwork Settle(ContainerNetwork network) =>
        network with { Name = QuadletFiles.NameOf(network.Name, "Network", directory) };

    /// <summary>fleet creates volumes and networks itself, so they have no units.</summary>
    private string UnitOf(string word)
    {
        string file = ServiceOfResource().Replace(word, ".${type}");
        bool isResource = QuadletFiles.IsResource(word) || (file != word && File.Exists(Path.Combine(directory, file)));
        return isResource ? "" : ContainerPaths.AsService(word);
    }

    /// <summary>Returns where the machine will have a path.</summary>
    private string Ship(string path)
    {
        if (ContainerVolume.IsMachinePath(path))
        {
            return path;
        }

        string place = $".mounts/{_fetches.Count + 1}";
        string relative = path.Split('/')[0] is "." or ".." ? path : $"./{path}";
        bool isDirectory = Directory.Exists(Path.Combine(directory, path));
        _fetches.Add(new(XFleetRequirements.Section, "Fetch", $"\"{relative}\" dir={place}{(isDirectory ? "" : " format=file")}"));
        return Path.Join("${FETCH_DIRECTORY}", place, isDirectory ? null : Path.GetFileName(path));
    }

    [GeneratedRegex(@"-(?<type>network|volume)\.service\z")]
    private static partial Regex ServiceOfResource();
}
