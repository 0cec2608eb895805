using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry.Applications;

/// <summary>
/// What fleet remembers of an application, however many deployments follow. A command writes what its user wants, and the engine adds how
/// each deployment has ended (docs/internals/data-model.md).
/// </summary>
/// <param name="Name">Empty for the one record that all deployments without an application share.</param>
/// <param name="Id">A later application of the same name has another one.</param>
public sealed record AppRecord(string Name, string Id)
{
    /// <summary>Counts the commands that have been applied, also those for earlier applications of this name.</summary>
    public int Revision { get; init; }

    public AppState State { get; init; }

    /// <summary>Its deadline if it is a preview, and the removed previews of its name whose data a machine still has.</summary>
    public Preview[] Previews { get => field ?? []; init; }

    /// <summary>The hash of the file that a user has last given for each unit.</summary>
    public Dictionary<string, string> Files { get => field ?? []; init; }

    /// <summary>All that <c>--share</c> has named while the application was permanent.</summary>
    public string[] Shares { get => field ?? []; init; }

    /// <summary>When a user has closed the application for maintenance. Null while it is open.</summary>
    public DateTimeOffset? ClosedSince { get; init; }

    /// <summary>The last deployment was one of a preview.</summary>
    public bool IsPreview { get; init; }

    /// <summary>The deployments of the history whose results this record has.</summary>
    public int[] Recorded { get => field ?? []; init; }

    /// <summary>The files of the last deployment that has succeeded.</summary>
    public Dictionary<string, string> GoodFiles { get => field ?? []; init; }

    /// <summary>The halted deployments that have left units between two files. The history keeps these.</summary>
    public int[] Halted { get => field ?? []; init; }

    /// <summary>The IDs of the services that a failed deployment has created and kept, and that none has seen healthy since.</summary>
    public string[] Unproven { get => field ?? []; init; }

    /// <summary>The IDs of the services whose desired state a deployment has chosen by their timers, sockets or paths.</summary>
    public string[] Switched { get => field ?? []; init; }

    /// <summary>The hashes of the files whose route has answered in a deployment.</summary>
    public string[] PassedFiles { get => field ?? []; init; }

    /// <summary>The values of secrets that a deployment has brought, with or without success.</summary>
    public SecretVersion[] TriedSecrets { get => field ?? []; init; }

    public UnitRename[] Renames { get => field ?? []; init; }

    /// <summary>The oldest comes first.</summary>
    public PrunedRun[] PrunedRuns { get => field ?? []; init; }

    public static AppRecord Create(string name) => new(name, Guid.NewGuid().ToString("N"));

    /// <param name="preview">Null removes the one with this ID.</param>
    public AppRecord With(string id, Preview? preview)
    {
        var others = Array.FindAll(Previews, one => one.Id != id);
        return this with { Previews = preview is null ? others : [.. others, preview] };
    }
}

public enum AppState
{
    Live,

    /// <summary>A user has destroyed the application, and the engine removes its units.</summary>
    Ending,
    Ended,
}

/// <summary>A deployment has given the data of one unit to another.</summary>
/// <param name="FromId">The ID of the old unit. Null if that was gone at the end of the deployment.</param>
/// <param name="IsUnfinished">The deployment has failed, and may have left the old unit unloaded against its user's wish.</param>
public sealed record UnitRename(string From, string To, bool IsUnfinished, string? FromId = null);

/// <summary>A job or timer that a deployment has removed. It repeats nothing when its file comes back.</summary>
/// <param name="File">The hash of its last file.</param>
/// <param name="Runs">Its stored <see cref="RunRecord"/>.</param>
public sealed record PrunedRun(string Unit, string File, string Runs, int Deployment);
