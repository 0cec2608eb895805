using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments.Planning;

/// <summary>Keeps applications apart. Each <c>Why…</c> returns the reason for a refusal, or null.</summary>
public static class AppRules
{
    private const int LongestName = 63;

    /// <summary>The name begins those of units, and may stand in those of secrets, directories and hosts.</summary>
    public static string? WhyBadName(string app)
    {
        bool isName = app.Length is > 0 and <= LongestName && char.IsAsciiLetterOrDigit(app[0])
            && app.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');
        return isName ? null : $"'{app}' is no name for an application: use a letter or digit, and up to {LongestName - 1} more, - or _";
    }

    /// <param name="units">The units that a deployment of <paramref name="app"/> changes or removes.</param>
    internal static string? WhyForeign(string? app, IEnumerable<string> units, RegistrySnapshot snapshot)
    {
        var services = units.Select(Instance.ServiceOf).ToHashSet(StringComparer.Ordinal);
        var foreign = snapshot.Jobs.Values.Where(job => job.App is not null && job.App != app);
        if (foreign.FirstOrDefault(job => services.Contains(job.Service)) is not { } own)
        {
            return null;
        }

        string advice = app is null ? $"add --app {own.App}" : "rename the file or the application";
        return $"{own.Name} belongs to the application {own.App}: {advice}";
    }

    /// <summary>A unit may go on sharing with a unit outside all applications, such as its backup.</summary>
    /// <param name="changed">The units of the deployment, with their new files.</param>
    internal static string? WhyShared(string app, IReadOnlyDictionary<string, Job> changed, RegistrySnapshot snapshot)
    {
        var taken = snapshot.Jobs.Values.Where(job => job.App != app && !changed.ContainsKey(job.Name))
            .SelectMany(ClaimsOf, (job, claim) => (Job: job, Claim: claim)).ToLookup(other => other.Claim.Root);
        var reasons =
            from job in changed.Values
            let before = snapshot.Jobs.TryGetValue(job.Name, out var old) ? ClaimsOf(old) : []
            from claim in ClaimsOf(job)
            from other in taken[claim.Root]
            where claim.Overlaps(other.Claim) && (other.Job.App is not null || !before.Contains(claim))
            let owner = other.Job.App is { } name ? $"{other.Job.Name} of the application {name}" : other.Job.Name
            select $"{job.Name}: {claim} is in use by {owner}: write @APP@ into it, as in {claim.Example}";
        return reasons.FirstOrDefault();
    }

    internal static string? WhyDataIsLeft(Job adopted, Job changed)
    {
        if (VolumesOf(adopted).Except(VolumesOf(changed)).FirstOrDefault() is { } volume)
        {
            return $"{adopted.Name} has its data in Volume={volume}, which the new file lacks: keep that until the unit is adopted";
        }

        if (StateDirectoriesOf(adopted).Except(StateDirectoriesOf(changed)).FirstOrDefault() is not { } left)
        {
            return null;
        }

        return $"{adopted.Name} has its data in StateDirectory={left}, which the new file lacks: "
            + $"write StateDirectory=@DATA@, and add --set DATA={left}";
    }

    private static Claim[] ClaimsOf(Job job)
    {
        const string States = "/var/lib/";
        Claim[] places =
        [
            .. StateDirectoriesOf(job).Select(path => new Claim("StateDirectory", path, Place: $"state:{path}")),
            .. VolumesOf(job).Select(source => new Claim("Volume", source, Place: $"volume:{source.TrimEnd('/')}")),
            .. VolumesOf(job).Where(source => source.StartsWith(States, StringComparison.Ordinal))
                .Select(source => new Claim("Volume", source, Place: $"state:{source[States.Length..]}")),
        ];
        return job.Requirements.Service.Key is { } key ? [.. places, new("Announce", key, Place: key)] : places;
    }

    /// <summary>Returns the names and paths that a container writes to.</summary>
    private static IEnumerable<string> VolumesOf(Job job) =>
        from volume in UnitName.IsTemplate(job.Name) ? [] : job.Application.Container?.Volumes ?? []
        where volume.IsWritable
        select volume.Source is ['/', ..] path ? Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)) : volume.Source;

    /// <summary>A word may name a link after a colon (systemd.exec(5)).</summary>
    private static IEnumerable<string> StateDirectoriesOf(Job job) =>
        from line in UnitName.IsTemplate(job.Name) ? [] : new UnitFile(UnitText.Read(job.Unit.Text)).ListValues("Service", "StateDirectory")
        from word in UnitWords.Split(line) ?? []
        from path in XFleetSpecifiers.Expand(word.Text, job.Name).Split(':').Take(2)
        where path.Length > 0
        select string.Join('/', path.Split('/').Where(part => part is not ("" or ".")));

    /// <summary>A directory or a key that only one application may use.</summary>
    /// <param name="Place">The same for all settings that can name it.</param>
    private sealed record Claim(string Setting, string Path, string Place)
    {
        /// <summary>The same for claims that can overlap.</summary>
        public string Root => Place.StartsWith('/') ? Place : Place.Split('/')[0];

        public string Example => Place.StartsWith('/') ? $"{Setting}=/@APP@{Path}" : $"{Setting}={Path.Insert(NameStart, "@APP@-")}";

        private int NameStart => Setting == "Volume" ? Path.LastIndexOf('/') + 1 : 0;

        public bool Overlaps(Claim other) => Contains(other) || other.Contains(this);

        public override string ToString() => $"{Setting}={Path}";

        private bool Contains(Claim other) => $"{other.Place}/".StartsWith($"{Place}/", StringComparison.Ordinal);
    }
}
