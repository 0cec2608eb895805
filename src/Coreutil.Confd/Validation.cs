using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Functions;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.Files;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd;

/// <summary>Checks a configuration without rendering anything. It reports all errors, including unknown keys.</summary>
public sealed class Validation(ConfdSettings settings, ConfdToml toml, ILogger log)
{
    /// <summary>Returns the exit code, which is 1 if there are errors.</summary>
    /// <param name="only">The one resource to check, as an absolute path or one below conf.d. Null: all.</param>
    public int Run(string? only = null)
    {
        var faults = new List<string>(toml.Refusals(settings));
        Add(toml.Findings(settings.Backend), faults);
        try
        {
            Add(BackendChecks.Validate(settings), faults);
            var paths = only is null
                ? ResourceFile.Discover(settings.ConfigDirectory)
                : [Path.Combine(settings.ConfigDirectory, "conf.d", only)];
            ResourceFile[] resources = [.. paths.Select(path => Check(path, faults)).OfType<ResourceFile>()];
            Add(only is null ? ResourceFile.FindMisnamed(settings.ConfigDirectory) : [], faults);
            Add(ResourceFile.FindSharedDestinations(resources), faults);
            faults.AddRange(TemplateFile.Partials(settings.ConfigDirectory).SelectMany(FaultsOf));
        }
        catch (Exception unreadable) when (unreadable is ConfdException or IOException or UnauthorizedAccessException)
        {
            faults.Add(unreadable.Reason());
        }

        foreach (string fault in faults)
        {
            log.Failed(fault);
        }

        return faults.Count > 0 ? 1 : 0;
    }

    private static ImmutableArray<TemplateFunction> Functions() =>
        [.. FunctionSet.Create(KeyMap.Create([], "/"), new HostView(_ => null, TimeProvider.System))];

    private void Add(IEnumerable<Finding> findings, List<string> faults)
    {
        foreach (var finding in findings)
        {
            if (finding.IsMistake && (settings.IsForkForm || !finding.MayBeHarmless))
            {
                faults.Add(finding.Text);
            }
            else
            {
                log.Warn(finding.Text);
            }
        }
    }

    /// <summary>Returns the resource, or null if its file cannot be parsed.</summary>
    private ResourceFile? Check(string path, List<string> faults)
    {
        ResourceReading reading;
        try
        {
            reading = ResourceReader.Load(path, settings);
        }
        catch (ConfdException unreadable)
        {
            faults.Add(unreadable.Message);
            return null;
        }

        faults.AddRange(reading.Errors.Select(error => error.Message));
        Add(reading.Findings, faults);
        faults.AddRange(FaultsOf(reading.Resource).Select(fault => $"{path}: {fault}"));
        if (reading is { Errors: [], Resource.BackendSettings: { } own })
        {
            Add(BackendChecks.Validate(own).Select(finding => finding with { Text = $"{path}: [backend]: {finding.Text}" }), faults);
        }

        return reading.Resource;
    }

    /// <summary>Each check runs whatever the others find.</summary>
    private List<string> FaultsOf(ResourceFile resource)
    {
        var faults = new List<string>();
        if (resource.Destination.Length == 0)
        {
            faults.Add("no dest");
        }
        else if (Directory.Exists(resource.Destination) && new DirectoryInfo(resource.Destination).LinkTarget is null)
        {
            faults.Add($"dest {resource.Destination} is a directory: add the name of the file");
        }

        if (resource.Mode.Length > 0)
        {
            Try(() => FileModes.Parse(resource.Mode));
        }

        FileOwner.Resolve(resource.Owner, resource.Group, faults.Add);
        if (resource.TemplatePath.Length > 0)
        {
            Try(() => Add(FindFailingCalls(resource), faults));
        }

        Try(() => CommandTemplate.Fill("checkcmd", resource.CheckCommand, resource.Destination, resource.Destination));
        return faults;

        void Try(Action check)
        {
            try
            {
                check();
            }
            catch (Exception fault) when (fault is ConfdException or TemplateException)
            {
                faults.Add(fault.Message);
            }
        }
    }

    private IEnumerable<Finding> FindFailingCalls(ResourceFile resource) =>
        ParseTemplate(resource).CheckCalls().Select(call => new Finding(call.Text) { MayBeHarmless = call.IsConditional });

    private Template ParseTemplate(ResourceFile resource)
    {
        if (!File.Exists(resource.TemplatePath) && !Permission.Hides(resource.TemplatePath))
        {
            throw new ConfdException($"Missing template: {resource.TemplatePath}");
        }

        return TemplateFile.Parse(resource.TemplatePath, Functions(), resource.Delimiters, settings);
    }

    private IEnumerable<string> FaultsOf(TemplateSource partial)
    {
        string? fault = null;
        try
        {
            Template.Parse(partial.Name, partial.Bytes, Functions(), version: TemplateFile.VersionOf(settings));
        }
        catch (TemplateException bad)
        {
            fault = $"partial {partial.Name}: {bad.Message}";
        }

        return fault is null ? [] : [fault];
    }
}
