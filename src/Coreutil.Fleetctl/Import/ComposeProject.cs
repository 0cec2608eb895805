using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleetctl.Import;

/// <summary>Translates the output of <c>docker compose config</c>. A key that no part of the translation has read is refused.</summary>
internal static class ComposeProject
{
    /// <param name="home">The project's directory.</param>
    /// <param name="directory">The full path for the unit files.</param>
    /// <exception cref="InvalidDataException">Compose has not written this input.</exception>
    public static ImportPlan Translate(
        ComposeValue project, string home, string directory, IReadOnlyDictionary<string, string> environment, bool writesBuilds = false)
    {
        var services = project["services"].Entries;
        if (services.Length == 0)
        {
            throw new InvalidDataException("the input has no services");
        }

        var plan = new ImportPlan(project["name"].RequiredText, directory) { WritesBuilds = writesBuilds };
        if (AppName.WhyBad(plan.App) is { } reason)
        {
            plan.Refuse(project["name"], reason);
        }

        project["version"].Skip();
        Array.ForEach(project["networks"].Entries, network => CheckLocal(network, "bridge", plan));
        foreach (var volume in project["volumes"].Entries)
        {
            CheckLocal(volume, "local", plan);
            plan.Note(volume, "the volume begins empty, because the data of Compose is not copied");
        }

        SecretMounts.Declare(project, environment, plan);
        Images.DeclareBuilds(project, plan);
        AddUnits(project, services, new(project, home, FindCheckout(home, environment), plan), plan);
        foreach (var key in project.FindUnread().ToArray())
        {
            plan.Refuse(key, "fleet has no such setting: remove the key");
        }

        return plan;
    }

    /// <summary>Returns the top of the project's git checkout, or null. One that spans the user's home is no project.</summary>
    private static string? FindCheckout(string home, IReadOnlyDictionary<string, string> environment)
    {
        string? userHome = environment.GetValueOrDefault("HOME")?.TrimEnd('/');
        for (string? path = home; path is not (null or "/" or "/etc") && path != userHome; path = Path.GetDirectoryName(path))
        {
            if (Path.Exists(Path.Combine(path, ".git")))
            {
                return path;
            }
        }

        return null;
    }

    private static void AddUnits(ComposeValue project, ComposeValue[] services, Volumes volumes, ImportPlan plan)
    {
        var passwords = new Passwords(services);
        Array.ForEach(passwords.Guessable, variable => plan.Note(variable, "the password is a name that the units show, so change it"));
        var networks = new Networks(project, plan);
        var units = services.Select(service => (service, new ContainerText(plan))).ToArray();
        foreach (var (service, unit) in units)
        {
            if (!SecretVersion.IsName(service.Name))
            {
                plan.Refuse(service, "a name begins with a letter or digit, and has up to 128 of these, dots, dashes and underscores");
            }

            Images.AddTo(unit, project, service, plan);
            networks.AddTo(unit, service);
            volumes.AddTo(unit, service);
            SecretMounts.AddTo(unit, service, plan);
            new ProcessSettings(service, unit, passwords, plan).Add();
            new EngineSettings(service, unit, plan).Add();
        }

        var scheduling = new Scheduling(services, volumes.Writers, plan);
        foreach (var (service, unit) in units)
        {
            scheduling.AddTo(unit, service);
            WebPorts.ProposeRoute(unit, service, plan);
            plan.Files[Path.Combine(plan.Directory, scheduling.FileOf(service))] = unit.ToString();
        }
    }

    /// <summary>fleet creates a network or a volume by its name alone, and gives it the application's prefix.</summary>
    private static void CheckLocal(ComposeValue resource, string driver, ImportPlan plan)
    {
        resource["name"].Skip();
        if (LocalName.FindError(resource.Name) is { } error)
        {
            plan.Refuse(resource, $"it {error}");
        }

        if (resource["external"].IsTrue)
        {
            plan.Refuse(resource["external"], "an application has only networks and volumes of its own: remove the key");
        }

        if (resource["enable_ipv6"].IsTrue)
        {
            plan.Refuse(resource["enable_ipv6"], "fleet creates a network with the engine's defaults: remove the key");
        }

        if ((resource["driver"].Text ?? driver) != driver)
        {
            plan.Refuse(resource["driver"], $"fleet has only the driver {driver}: remove the key");
        }
    }
}
