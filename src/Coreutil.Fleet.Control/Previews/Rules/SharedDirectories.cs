using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Previews.Rules;

/// <summary>Finds the directories and volumes that units of previews name, and to which permanent units write.</summary>
internal static class SharedDirectories
{
    private const string Runtime = "RuntimeDirectory";

    private static readonly (string Setting, string Root)[] _settings =
        [(Runtime, "/run"), ("CacheDirectory", "/var/cache"), ("LogsDirectory", "/var/log"), ("ConfigurationDirectory", "/etc")];

    public static IEnumerable<Sharing> Find(Job[] borrowers, Job[] owners)
    {
        Use[] named = [.. borrowers.SelectMany(UsesOf)];
        var written = (named.Length == 0 ? [] : owners).SelectMany(UsesOf).Where(use => use.IsWritten).ToLookup(use => use.Place.Root);
        return
            from borrower in named
            from owner in written[borrower.Place.Root]
            where borrower.Place.Overlaps(owner.Place) && (borrower.IsOwnDirectory || owner.IsOwnDirectory)
            select Describe(borrower, owner);
    }

    public static Sharing Describe(Job borrower, Job owner, DataPlace place, string risk) =>
        new(borrower, owner, place.Kind == DataKind.Volume ? "volume" : "directory", place.HostPath ?? place.Name, risk);

    private static Sharing Describe(Use borrower, Use owner)
    {
        if (borrower.IsDeletedAtStop && owner.Place.Parents.Prepend(owner.Place).Contains(borrower.Place))
        {
            var deleting = Describe(borrower.Job, owner.Job, owner.Place, "each of its stops deletes the files there");
            return deleting with { Harm = Harm.DeletesFiles };
        }

        return Describe(borrower.Job, owner.Job, owner.Place, $"it can {(borrower.IsWritten ? "change" : "read")} the files there");
    }

    private static IEnumerable<Use> UsesOf(Job job)
    {
        if (!Outcome.CanRun(job))
        {
            return [];
        }

        var file = new UnitFile(UnitText.Read(job.Unit.Text));
        bool isPreserved = file.IsOn("Service", "RuntimeDirectoryPreserve");
        var managed =
            from kind in _settings
            from directory in NamedData.ReadDirectories(job.Name, file, kind.Setting, kind.Root)
            let isDeleted = kind.Setting == Runtime && !isPreserved
            select new Use(job, directory.Place, IsWritten: true) { IsManaged = true, IsDeletedAtStop = isDeleted };
        string[] working = NamedData.ReadWorkingDirectory(job.Name, file) is { } start ? [start] : [];
        Use[] uses =
        [
            .. managed,
            .. job.Requirements.Data.Select(data => new Use(job, data.Place, data.IsWritable)),
            .. NamedData.ReadWritablePaths(job.Name, file).Select(path => new Use(job, DataPlace.OfPath(path), IsWritten: true)),
            .. working.Select(path => new Use(job, DataPlace.OfPath(path), IsWritten: false)),
        ];
        return uses.Select(use => use with { Place = AsWithoutDynamicUser(use.Place) });
    }

    /// <summary>For <c>DynamicUser=</c>, systemd keeps /var/lib/NAME in /var/lib/private/NAME.</summary>
    private static DataPlace AsWithoutDynamicUser(DataPlace place) =>
        place.Kind == DataKind.StateDirectory && place.Name.Split('/', 2) is ["private", var name] ? place with { Name = name } : place;

    private sealed record Use(Job Job, DataPlace Place, bool IsWritten)
    {
        /// <summary>The unit manager creates it.</summary>
        public bool IsManaged { get; init; }

        public bool IsDeletedAtStop { get; init; }

        /// <summary>False for what each machine provides to all, such as /tmp or the socket of Docker.</summary>
        public bool IsOwnDirectory => IsManaged || Place.IsLasting;
    }
}
