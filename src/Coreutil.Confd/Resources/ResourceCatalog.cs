using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Tls;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>The resources in conf.d, and the last valid version of each.</summary>
internal sealed class ResourceCatalog(ConfdSettings settings, BackendPool backends, ILogger log)
{
    private ImmutableArray<ResourceFile> _last = [];

    /// <summary>Loads all resources. It throws at the first invalid file.</summary>
    public IEnumerable<ResourceFile> LoadStrictly() => Compared([.. Find().Select(Load)]);

    /// <summary>
    /// Loads all resources. An invalid file is logged. Its last valid version is used, if there is one. A running confd is never stopped by it.
    /// </summary>
    public ImmutableArray<ResourceFile> Load()
    {
        var resources = ImmutableArray.CreateBuilder<ResourceFile>();
        foreach (string path in Find())
        {
            try
            {
                resources.Add(Load(path));
            }
            catch (ConfdException bad)
            {
                log.Failed(bad.NamesResource ? bad.Message : $"{path}: {bad.Message}");
                resources.AddRange(_last.Where(good => good.Path == path));
            }
        }

        return _last = Compared(resources.ToImmutable());
    }

    /// <summary>Like <see cref="Load()"/>, but keeps all resources if the directory cannot be read.</summary>
    public ImmutableArray<ResourceFile> Reload()
    {
        try
        {
            return Load();
        }
        catch (Exception unreadable) when (unreadable is ConfdException or IOException or UnauthorizedAccessException)
        {
            log.Failed(unreadable.Reason());
            return _last;
        }
    }

    private ResourceFile Load(string path)
    {
        var (resource, errors, findings) = ResourceReader.Load(path, settings);
        Warn(findings);
        if (errors is [var first, ..])
        {
            throw first;
        }

        try
        {
            return resource.BackendSettings is { } own ? resource with { OwnBackend = backends.Get(own) } : resource;
        }
        catch (Exception unusable) when (unusable is ConfdException or TlsFilesException)
        {
            throw ConfdException.InResource(path, $"[backend]: {unusable.Message}", unusable);
        }
    }

    private ImmutableArray<ResourceFile> Compared(ImmutableArray<ResourceFile> resources)
    {
        Warn(ResourceFile.FindSharedDestinations(resources));
        return resources;
    }

    private void Warn(IEnumerable<Finding> findings)
    {
        foreach (var finding in findings)
        {
            log.Warn(finding.Text);
        }
    }

    private string[] Find()
    {
        if (!Directory.Exists(settings.ConfigDirectory) && !Permission.Hides(settings.ConfigDirectory))
        {
            log.NoConfigDirectory(settings.ConfigDirectory);
            return [];
        }

        log.LoadingResources(settings.ConfigDirectory);
        string[] paths = [.. ResourceFile.Discover(settings.ConfigDirectory)];
        Warn(ResourceFile.FindMisnamed(settings.ConfigDirectory));
        foreach (string path in paths)
        {
            log.FoundTemplate(path);
        }

        if (paths.Length == 0)
        {
            log.FoundNone();
        }

        return paths;
    }
}
