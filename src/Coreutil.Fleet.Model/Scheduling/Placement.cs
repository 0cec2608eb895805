using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Releases;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Decides whether a job may run on a machine, beside the machine's other units.</summary>
public static class Placement
{
    /// <summary>Returns the units of a machine: the jobs placed there, and each global unit that fits beside the units before it.</summary>
    public static ImmutableArray<Job> UnitsOn(MachineState machine, IEnumerable<Job> placed, IEnumerable<Job> globals)
    {
        List<Job> units = [.. placed];
        foreach (var job in globals)
        {
            if (FindObstacle(job, machine, units) is null)
            {
                units.Add(job);
            }
        }

        return [.. units];
    }

    /// <summary>Returns the first reason why the job cannot run there, or null.</summary>
    public static string? FindObstacle(Job job, MachineState machine, IEnumerable<Job> neighbours)
    {
        var others = job.Requirements.Resources.Reserved == 0 ? [] : neighbours.Where(other => other.Name != job.Name);
        return FindMismatch(job, machine, neighbours) ?? FindShortage(job, machine, Resources.Sum(others).Reserved);
    }

    /// <summary>Returns why the machine cannot reserve the job's memory, or null.</summary>
    /// <param name="reserved">The bytes that the other units have reserved.</param>
    public static string? FindShortage(Job job, MachineState machine, double reserved)
    {
        double needed = job.Requirements.Resources.Reserved;
        double free = Math.Max(0, machine.Memory - reserved);
        return needed <= free ? null : $"not enough memory: {Resources.Size(needed)} needed, {Resources.Size(free)} of {Resources.Size(machine.Memory)} free";
    }

    /// <summary>Checks the conditions of upstream fleet's engine, in its order, and what the unit needs of the machine's fleetd.</summary>
    public static string? FindMismatch(Job job, MachineState machine, IEnumerable<Job> neighbours)
    {
        var requirements = job.Requirements;
        if (!requirements.IsMetBy(machine.Id))
        {
            return $"agent ID \"{machine.Id}\" does not match required \"{requirements.MachineId}\"";
        }

        if (requirements.FirstUnmetMetadata(machine.Metadata) is { } unmet)
        {
            return $"local Machine metadata insufficient: {unmet} is required";
        }

        if (requirements.NeedsMember && !machine.IsMember)
        {
            return "it is no member of the cluster, and the unit has MembersOnly=true";
        }

        if ((FindLackOfTrust(job, machine) ?? FindReleaseObstacle(machine) ?? FindLack(job.Application, machine)) is { } lack)
        {
            return lack;
        }

        if (machine.RefusesPorts && requirements.Service.EndpointPort is not null)
        {
            return $"it cannot keep Port= private: {machine.FilterObstacle}";
        }

        if (!requirements.NamesOtherUnits && !neighbours.Any(other => other.Requirements.NamesOtherUnits))
        {
            return null;
        }

        var others = neighbours.Where(other => other.Name != job.Name).ToList();
        if (requirements.Peers.FirstOrDefault(peer => others.All(other => other.Name != peer)) is { } missing)
        {
            return $"required peer Unit({missing}) is not scheduled locally";
        }

        if (others.Find(other => IsConflict(job, other)) is { } conflicting)
        {
            return $"found conflict with locally-scheduled Unit({conflicting.Name})";
        }

        return others.Find(other => IsReplacedBy(job, other)) is { } successor
            ? $"replaced by locally-scheduled Unit({successor.Name})"
            : null;
    }

    /// <summary>True if the file itself chooses other machines. Only for this reason may a deployment take a global unit off one.</summary>
    public static bool ChoosesOthers(Job job, MachineState machine) =>
        job.Requirements.FirstUnmetMetadata(machine.Metadata) is not null || (job.Requirements.NeedsMember && !machine.IsMember)
        || FindLackOfTrust(job, machine) is not null;

    /// <summary>Returns why the machine's token keeps it from the secrets, uploads and data of the job, or null.</summary>
    public static string? FindLackOfTrust(Job job, MachineState machine) => FindLackOfTrust(job.Requirements, job.App, machine);

    /// <inheritdoc cref="FindLackOfTrust(Job, MachineState)"/>
    public static string? FindLackOfTrust(XFleetRequirements unit, string? app, MachineState machine)
    {
        if (machine.Grant is not { } grant || grant.Names(app) || NameEntrusted(unit) is not { } thing)
        {
            return null;
        }

        string option = $"--app {app ?? $"'{WorkerGrant.AllApps}'"}";
        return $"its token gives it no {thing} of this unit: it needs a token that was created with {option}";

        static string? NameEntrusted(XFleetRequirements unit) => unit switch
        {
            _ when !unit.Application.Credentials.IsEmpty || unit.Application.Logins.Any() => "secret",
            _ when unit.Application.Uploads.Any() => "upload",
            { IsSticky: true } => "data",
            _ => null,
        };
    }

    /// <summary>True if a pattern of either job matches the other. A unit never conflicts with its own stand-in.</summary>
    public static bool IsConflict(Job one, Job other) =>
        (Matches(one.Requirements.Conflicts, other) || Matches(other.Requirements.Conflicts, one))
        && one.Requirements.StandsFor != other.Name && other.Requirements.StandsFor != one.Name;

    /// <summary>
    /// True if each job names the other in Replaces. Only one of them is scheduled in the whole cluster, because two would move each other forever.
    /// </summary>
    public static bool IsCircular(Job one, Job other) =>
        one.Name != other.Name && Matches(one.Requirements.Replaces, other) && Matches(other.Requirements.Replaces, one);

    // Two units that replace each other stay where they are. As in upstream fleet, only a one-sided Replaces moves a unit.
    public static bool IsReplacedBy(Job job, Job other) => Matches(other.Requirements.Replaces, job) && !Matches(job.Requirements.Replaces, other);

    /// <summary>
    /// Returns why a running fleetd of coreutil gets no unit at all, or null. A release that may not run beside this one would ignore
    /// settings without a word, such as a password.
    /// </summary>
    public static string? FindReleaseObstacle(MachineState machine)
    {
        // Each job asks this of each machine, so the usual case must not parse a version.
        bool isOtherRelease = machine is { IsNative: true, LeavesWith: null } && machine.CoreutilVersion != ProgramVersion.Current;
        return isOtherRelease
            ? ReleaseRule.FindObstacle(ProgramVersion.Current, [new($"Machine({machine.Id})", machine.CoreutilVersion)])
            : null;
    }

    public static string? FindLackOfEngine(ContainerSection? container, MachineState machine)
    {
        if (container is null || machine.ContainerEngine == ContainerEngine.Podman)
        {
            return null;
        }

        if (machine.ContainerEngine is null)
        {
            return "it has no container engine: start Docker or install Podman there";
        }

        return container.KeyOfPodman is { } key ? $"its container engine is Docker, and this unit's {key}= needs Podman" : null;
    }

    private static string? FindLack(ApplicationSettings settings, MachineState machine)
    {
        if (settings.Used is not { } used)
        {
            return null;
        }

        if (!machine.IsNative)
        {
            return $"it runs fleet 1.0, which lacks {used}=";
        }

        if (FindLackOfEngine(settings.Container, machine) is { } lack)
        {
            return lack;
        }

        if (settings.Image?.Architecture is { } built && built != machine.Architecture)
        {
            return $"the image is for {built}, and the machine has {machine.Architecture}";
        }

        if (settings.Backup is not null && !machine.HasRestic)
        {
            return machine.ResticAdvice;
        }

        if (machine.SecretKeyId is null && settings.Logins.FirstOrDefault() is { } login)
        {
            return $"its secret_key_file cannot open the secret {login}";
        }

        if (settings.MissingSecret is { } missing)
        {
            return SecretVersion.WhyMissing(missing);
        }

        return settings.Secrets.FirstOrDefault(secret => secret.KeyId != machine.SecretKeyId) is { } closed
            ? $"its secret_key_file cannot open the secret {closed.Name}"
            : null;
    }

    private static bool Matches(ImmutableSortedSet<string> patterns, Job job)
    {
        for (int next = 0; next < patterns.Count; next++)
        {
            if (GoPath.IsMatch(patterns[next], job.Name))
            {
                return true;
            }
        }

        return false;
    }
}
