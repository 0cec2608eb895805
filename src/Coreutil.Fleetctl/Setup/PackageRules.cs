using Coreutil.Fleet.Machines;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Finds the packages that the command needs on a host, and those that a new host will soon miss.</summary>
internal sealed class PackageRules(SetupPlan plan)
{
    public IEnumerable<Finding> Examine()
    {
        foreach (var host in plan.Hosts)
        {
            string[] needed = [.. ListNeeded(host)];
            if (needed.Length > 0)
            {
                string way = needed.Contains("nftables") ? " (--private-ports=false needs no nftables, but opens each Port=)" : "";
                yield return Describe(host, $"it lacks packages{way}", needed, isFault: true);
            }

            string[] useful = host.IsInCluster ? [] : [.. ListUseful(host).Except(needed)];
            if (useful.Length > 0)
            {
                yield return Describe(host, "for containers and backups, it lacks packages", useful, isFault: false);
            }
        }
    }

    private static Finding Describe(HostSurvey host, string lack, string[] packages, bool isFault)
    {
        string? manager = Array.Find(PackageManagers.Programs, host.Has);
        string names = string.Join(' ', packages);
        string text = $"{lack}: {PackageManagers.Advise(manager, names)}";
        return new(host, text, isFault, PackageManagers.CommandsFor(manager, names)) { IsDownload = true };
    }

    private IEnumerable<string> ListNeeded(HostSurvey host)
    {
        string[] forUnpacking = plan.Release is null ? [] : ["tar", "gzip"];
        foreach (string program in forUnpacking.Where(program => !host.Has(program)))
        {
            yield return program;
        }

        // A present machine must not keep the others from an upgrade.
        bool mustFilter = plan.Options.IsOn("--private-ports") ?? (plan.Addresses.WantedPorts.IsOn && !host.IsInCluster);
        if (mustFilter && !host.Has("nft"))
        {
            yield return "nftables";
        }

        if (plan.Options.ValueOf("--backup") is { Length: > 0 } && !host.IsWorker && !host.Has("restic"))
        {
            yield return "restic";
        }
    }

    private static IEnumerable<string> ListUseful(HostSurvey host)
    {
        if (host.Engine is { } engine && !host.Has(engine))
        {
            yield return engine == "docker" ? "docker.io" : engine;
        }

        if (!host.Has("restic"))
        {
            yield return "restic";
        }
    }
}
