using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Operations;

/// <summary>
/// Creates the units of a command line in the registry (fleet.md §7). An existing unit is kept. Otherwise the unit is created from a local file, a template in
/// the registry, or a template file in the same directory. If one unit fails, the units before it stay created.
/// </summary>
internal sealed class UnitArguments(IFleetApi api, AppletContext context) : IDisposable
{
    private readonly Shipment _shipment = new(api, context);
    private readonly UnitLoader _loader = new(context.Error);
    private readonly Dictionary<string, TextFile> _texts = new(StringComparer.Ordinal);
    private readonly HashSet<string> _judged = new(StringComparer.Ordinal);
    private readonly HashSet<string> _differing = new(StringComparer.Ordinal);

    /// <summary>False for a command without --replace, so that its warnings name another way.</summary>
    public bool OffersReplace { get; init; }

    /// <summary>The arguments as the user has typed them. Only those with the ending .container replace an ordinary service.</summary>
    public IReadOnlyList<string> Typed { get; init; } = [];

    /// <summary>True with --app. Local files then do not count, because only a deployment fills and renames them.</summary>
    public bool IsOfApp { get; init; }

    /// <summary>The state that the command gives its units afterwards, or null.</summary>
    public string? DesiredState { get; init; }

    /// <summary>Makes sure that each unit exists. Returns the names of all units, and of those that were created or replaced.</summary>
    /// <param name="arguments">The names or paths of the units.</param>
    /// <param name="isReplacing">True with --replace.</param>
    /// <param name="replaceableStates">The desired states in which this command may replace a unit's content.</param>
    /// <param name="cancel">Cancels the work between two units.</param>
    /// <exception cref="UnitCreationException">A unit cannot be created.</exception>
    public async Task<(ImmutableArray<string> Names, ImmutableArray<string> Created)> CreateAsync(
        IReadOnlyList<string> arguments, bool isReplacing, ImmutableArray<string> replaceableStates, CancellationToken cancel)
    {
        var names = ImmutableArray.CreateBuilder<string>();
        var created = ImmutableArray.CreateBuilder<string>();
        await AdmitAsync(arguments, isReplacing, cancel);
        await CheckAheadAsync(arguments, isReplacing, cancel);
        foreach (string argument in arguments)
        {
            string name = UnitName.Mangle(argument);
            string path = Path.Combine(Path.GetDirectoryName(argument) ?? "", name);
            names.Add(name);
            if (await api.FindUnitAsync(name, cancel) is { } present)
            {
                if (await ReplaceAsync(present, path, isReplacing, replaceableStates, cancel))
                {
                    created.Add(name);
                }

                continue;
            }

            await CreateOneAsync(name, await FindFileAsync(name, path, cancel), cancel);
            created.Add(name);
        }

        return (names.ToImmutable(), created.ToImmutable());
    }

    /// <summary>Warns as <see cref="CreateAsync"/> does, and returns the local files that the missing units would be made from.</summary>
    public async Task<DeployFile[]> ReadFilesAsync(IEnumerable<string> paths, CancellationToken cancel)
    {
        var files = new HashSet<DeployFile>();
        foreach (string path in paths)
        {
            string name = Path.GetFileName(path);
            if (await api.FindUnitAsync(name, cancel) is { } present)
            {
                await ReplaceAsync(present, path, isReplacing: false, [], cancel);
                continue;
            }

            var source = await FindFileAsync(name, path, cancel);
            await _loader.WarnAsync(name, source, cancel);
            if (source.Path.Length > 0)
            {
                files.Add(new(source.Name, (await ShipAsync(source, cancel)).Serialise()));
            }
        }

        return [.. files];
    }

    /// <exception cref="UnitCreationException">There is neither a local file nor a template.</exception>
    public async Task<UnitSource> FindFileAsync(string name, string path, CancellationToken cancel)
    {
        if (ReadLocal(name, path) is { } local)
        {
            return local;
        }

        string cause = Permission.Hides(path) ? $": {Permission.Denied} for '{path}'" : "";
        if (UnitName.Template(name) is not { } template)
        {
            throw new UnitCreationException($"unable to find Unit({name}) in Registry or on filesystem{cause}");
        }

        return await api.FindUnitAsync(template, cancel) is { } known ? new(known.File)
            : ReadLocal(template, Path.Combine(Path.GetDirectoryName(path) ?? "", template))
            ?? throw new UnitCreationException(
                $"failed getting Unit({name}) from template: unable to find template Unit({template}) in Registry or on filesystem{cause}");
    }

    /// <summary>Returns the file as the registry would have it, with checksums for its local paths and its image.</summary>
    /// <exception cref="FleetApiException">The file does a harm, or a path or the image cannot be packed.</exception>
    public async Task<UnitFile> PackAsync(UnitSource source, CancellationToken cancel)
    {
        if (source.Path.Length == 0)
        {
            return source.File;
        }

        if (!IsUpstreams(source) && !_judged.Contains(source.Path))
        {
            await _shipment.RefuseNewHarmsAsync([_loader.Judge(source, printsNotes: false)], cancel);
            _judged.Add(source.Path);
        }

        return await _shipment.PrepareAsync(_loader.Load(source), cancel);
    }

    /// <summary>Like <see cref="PackAsync"/>, and uploads what the members lack.</summary>
    public async Task<UnitFile> ShipAsync(UnitSource source, CancellationToken cancel)
    {
        var file = await PackAsync(source, cancel);
        await _shipment.UploadAsync(file, cancel);
        return file;
    }

    public void Dispose() => _shipment.Dispose();

    private UnitSource? ReadLocal(string name, string path) => IsOfApp ? null : UnitSource.Read(name, path, ReadOnce);

    /// <summary>Reads each file only once, because it may be a pipe.</summary>
    private TextFile ReadOnce(string path)
    {
        if (!_texts.TryGetValue(path, out var text))
        {
            _texts[path] = text = TypedUnitFile.Read(path);
        }

        return text;
    }

    /// <summary>Refuses a faulty file that fleet 1.0 could not run, before any unit is created.</summary>
    private async Task CheckAheadAsync(IEnumerable<string> arguments, bool isReplacing, CancellationToken cancel)
    {
        foreach (string argument in arguments)
        {
            string name = UnitName.Mangle(argument);
            string? path = ((string[])[name, Instance.ServiceOf(name)])
                .Select(unit => ContainerPaths.FileOf(Path.Combine(Path.GetDirectoryName(argument) ?? "", unit)))
                .FirstOrDefault(File.Exists);
            if (path is null || !(ContainerPaths.IsContainer(path) || NeedsCoreutil(path)))
            {
                continue;
            }

            var present = await api.FindUnitAsync(name, cancel);
            bool isUsed = present is null
                ? await api.FindUnitAsync(ContainerPaths.AsService(Path.GetFileName(path)), cancel) is null
                : isReplacing && (!ContainerPaths.IsContainer(path) || TakesContainer(present));
            if (!isUsed || ReadLocal(name, path) is not { } local)
            {
                continue;
            }

            try
            {
                await PackAsync(local, cancel);
            }
            catch (FleetApiException refused) when (!local.IsContainer)
            {
                throw new UnitCreationException($"failed creating unit {name}: {refused.Message}\n{refused.Advice}".TrimEnd(), refused);
            }
        }
    }

    /// <summary>Lets the cluster judge all units together, before the first one is uploaded or replaced.</summary>
    private async Task AdmitAsync(IReadOnlyList<string> arguments, bool isReplacing, CancellationToken cancel)
    {
        var paths =
            from argument in arguments
            let name = UnitName.Mangle(argument)
            from unit in (string[])[name, Instance.ServiceOf(name)]
            select Path.Combine(Path.GetDirectoryName(argument) ?? "", unit);
        var request = new AdmissionRequest
        {
            Units = [.. arguments.Select(UnitName.Mangle)],
            Files = IsOfApp ? [] : [.. paths.Distinct().Select(TryLoad).OfType<DeployFile>()],
            DesiredState = DesiredState,
            IsReplacing = isReplacing,
        };
        var verdict = await new WaitingLine(api, context).JudgeAsync(request, cancel);
        if (verdict.Refusal is { } refusal)
        {
            throw new UnitCreationException($"failed creating unit {verdict.Unit ?? request.Units[0]}: {refusal}");
        }

        await AdmissionCheck.WarnAsync(context, verdict.Warnings);
        context.Error.Note(verdict.Notes);
    }

    /// <summary>Returns null for a missing or faulty file. The creation of its unit reports that, if it needs the file.</summary>
    private DeployFile? TryLoad(string path)
    {
        string name = Path.GetFileName(path);
        try
        {
            return ReadLocal(name, path) is { } local ? new(name, _loader.Load(local).File.Serialise()) : null;
        }
        catch (Exception faulty) when (faulty is UnitCreationException or FleetApiException)
        {
            return null;
        }
    }

    /// <summary>True if fleet 1.0 could run the file. As there, no mistake in its lines keeps it out.</summary>
    private static bool IsUpstreams(UnitSource source) => !source.IsContainer && NativeFleetd.FindNativeSetting(source.File) is null;

    private bool NeedsCoreutil(string path)
    {
        try
        {
            return ReadLocal(Path.GetFileName(path), path) is { } local && !IsUpstreams(local);
        }
        catch (UnitCreationException)
        {
            // As in fleet 1.0, an unreadable file fails only after the units before it are created.
            return false;
        }
    }

    /// <summary>An ordinary service may have been made from the .container file beside it, so that file must be asked for.</summary>
    private bool TakesContainer(UnitEntry present) => present.File.HasSection(ContainerSection.Stored)
        || Typed.Any(word => ContainerPaths.IsContainer(word) && Path.GetFileName(ContainerPaths.AsService(word)) == present.Name);

    private async Task CreateOneAsync(string name, UnitSource source, CancellationToken cancel)
    {
        await _loader.WarnAsync(name, source, cancel);
        if (UnitName.Refusal(name) is { } badName)
        {
            throw new UnitCreationException(badName);
        }

        try
        {
            var requirements = XFleetRequirements.Read(name, await PackAsync(source, cancel));
            if (requirements.FindContradiction() is { } contradiction)
            {
                throw new UnitCreationException(contradiction);
            }

            await _shipment.Fleetd.RequireAsync(source.File, cancel);
            var file = await ShipAsync(source, cancel);
            await new WaitingLine(api, context).SendAsync(() => api.PutUnitAsync(name, "inactive", file.Options, cancel), cancel);
        }
        catch (FleetApiException refused)
        {
            throw new UnitCreationException($"failed creating unit {name}: {refused.Message}", refused);
        }
    }

    /// <summary>Compares an existing unit with the local file, if there is one. Returns true if its content was replaced.</summary>
    private async Task<bool> ReplaceAsync(UnitEntry present, string path, bool isReplacing, ImmutableArray<string> replaceableStates, CancellationToken cancel)
    {
        string? template = UnitName.Template(present.Name);
        string templatePath = template is null ? "" : Path.Combine(Path.GetDirectoryName(path) ?? "", template);
        string[] paths = [path, templatePath];
        var local = paths.Where(one => TakesContainer(present) || File.Exists(one))
            .Select(one => ReadLocal(present.Name, one))
            .FirstOrDefault(source => source is not null);
        if (local is null)
        {
            return false;
        }

        bool isSame = await IsSameAsync(local, present, withImage: isReplacing, cancel);
        if (isSame)
        {
            await _loader.WarnAsync(present.Name, local, cancel);
        }

        if (!isReplacing)
        {
            if (!isSame)
            {
                WarnOfDifference(present.Name, local.Path);
            }

            return false;
        }

        if (isSame)
        {
            await context.Out.WriteLineAsync($"Found same Unit({present.Name}) in Registry, nothing to do".AsMemory(), cancel);
            return false;
        }

        if (!replaceableStates.Contains(present.DesiredState))
        {
            context.Error.WriteLine(
                $"Warning: can not replace Unit({present.Name}) in state '{present.DesiredState}', use the appropriate command");
            return false;
        }

        await CreateOneAsync(present.Name, local, cancel);
        return true;
    }

    /// <param name="withImage">Also looks whether the tag has moved, which takes too long for a mere warning.</param>
    private async Task<bool> IsSameAsync(UnitSource local, UnitEntry present, bool withImage, CancellationToken cancel)
    {
        try
        {
            if (withImage)
            {
                return StoredFiles.AreSame(await PackAsync(local, cancel), present.File);
            }

            var packed = _shipment.Pack(_loader.Load(local).File, UnitSource.DirectoryOf(local.Path), cancel);
            return StoredFiles.AreSameWithoutImage(packed, present.File);
        }
        catch (FleetApiException)
        {
            // A stored unit starts without the local program. A replacement packs it again, and reports the failure.
            return false;
        }
    }

    /// <param name="path">The unit's own file, or its template.</param>
    private void WarnOfDifference(string name, string path)
    {
        // One deployment replaces all instances of a template, so one warning is enough.
        if (OffersReplace || _differing.Add(path))
        {
            string advice = OffersReplace ? "Add --replace to override." : $"Use {Hint.Of("deploy", path)} to replace it.";
            context.Error.WriteLine(
                $"WARNING: Unit {name} in registry differs from local unit file {Path.GetFileName(path)}. {advice}");
        }
    }
}
