using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;

namespace Coreutil.Fleet.Jobs;

/// <summary>A unit in the cluster: its unit file, its desired state and its placement.</summary>
public sealed record Job
{
    public required string Name { get; init; }

    /// <summary>A later unit of the same name has another one.</summary>
    [AllowNull]
    public string Id { get => field ?? UnitRecord.IdOf(Name, CreatedIndex); init; }

    public required StoredUnit Unit { get; init; }

    public required TargetState TargetState { get; init; }

    /// <summary>The machine that the engine selected. Null if there is none, and for global units.</summary>
    public string? TargetMachine { get; init; }

    /// <summary>The machine that has published that it launched the unit.</summary>
    public string? LaunchedOn { get; init; }

    /// <summary>The store's index at the creation of the job. A later job has a higher index.</summary>
    public ulong CreatedIndex { get; init; }

    /// <summary>Those of the file, with the defaults of a deployed unit, and with its <see cref="Relocation"/>.</summary>
    public XFleetRequirements Requirements
    {
        get
        {
            var own = IsDeployed ? field.AsDeployed() : field;
            return Relocation is { } moved && moved.Pin == own.MachineId ? own with { MovedTo = moved.Machine } : own;
        }

        init;
    } = XFleetRequirements.None;

    public Relocation? Relocation { get; init; }

    /// <summary>The machines where a global unit has another file, with its hash.</summary>
    public ImmutableSortedDictionary<string, string> Exceptions { get; init; } = JobVersion.NoExceptions;

    /// <summary>The runs of a job or a timer.</summary>
    public RunRecord Runs { get; init; } = RunRecord.Empty;

    /// <summary>The application that owns the unit or its template, or null.</summary>
    public string? App { get; init; }

    /// <summary>
    /// A deployment has written the unit or its template, so coreutil's defaults apply. It holds until the unit is destroyed. False for a
    /// unit that only <c>start</c>, <c>submit</c> and <c>load</c> have handled.
    /// </summary>
    public bool IsDeployed { get => field || App is not null; init; }

    public RepairRecord? Repairs { get; init; }

    /// <summary>Differs for each stop by a user. fleet 1.0 leaves it when it starts the unit.</summary>
    public string? StopId { get; init; }

    /// <summary>The store's index of that stop.</summary>
    public ulong StopIndex { get; init; }

    /// <summary>A user has stopped the unit. A unit that was only loaded has the same desired state, but others may start it.</summary>
    public bool IsStopped => TargetState == TargetState.Loaded && StopId is not null;

    /// <summary>A user has changed the desired state of this deployed service, so no deployment changes it.</summary>
    public bool IsSetByUser { get; init; }

    public ApplicationSettings Application => Requirements.Application;

    /// <summary>The run of the present file of a unit with <c>Once=true</c>. Null if it has not begun, and for other units.</summary>
    public UnitRun? OnlyRun => Application.OnceHash is { } hash ? Runs.RunOf(hash) : null;

    /// <summary>The unit is a job whose file has had its run, so it needs its downloads no more.</summary>
    public bool HasRun => OnlyRun is { Result: not RunResult.Running };

    /// <summary>A halted deployment has left a file that is not sticky. The unit stays sticky until one is done.</summary>
    public bool StaysSticky { get; init; }

    public JobVersion Version => new(Unit.Hash, Exceptions);

    public bool IsGlobal => Requirements.IsGlobal;

    /// <summary>The job waits for the engine.</summary>
    public bool NeedsMachine => !IsGlobal && TargetMachine is null && TargetState != TargetState.Inactive;

    /// <summary>The job is an extra instance of <c>--surge</c>, so no user wants it to stay.</summary>
    public bool IsExtra => Requirements.ExtraOf is not null;

    public string Service => Instance.ServiceOf(Requirements.StandsFor ?? Name);

    /// <summary>The unit is a command that fleet itself starts, such as a migration.</summary>
    public bool RunsOnce => TargetState == TargetState.Launched && Requirements.IsOneTime;

    /// <summary>Returns a job that is not in the registry yet. It counts as later than all others.</summary>
    public static Job Planned(string name, StoredUnit file, TargetState target) =>
        new Job { Name = name, Unit = file, CreatedIndex = ulong.MaxValue, TargetState = target }.With(file);

    /// <summary>Returns a job that a deployment is yet to create.</summary>
    public static Job Deployed(string name, StoredUnit file, TargetState target) => Planned(name, file, target) with { IsDeployed = true };

    /// <summary>Returns the job with this file on all its machines.</summary>
    public Job With(StoredUnit file) => this with
    {
        Unit = file,
        Exceptions = JobVersion.NoExceptions,
        Requirements = UnitText.ReadRequirements(Name, UnitText.Read(file.Text)),
    };

    public Job AsSticky() => this with { Requirements = Requirements with { IsSticky = true } };
}

/// <summary>The normalised text of a unit file, with its SHA-1 in hexadecimal. The hash is the key under which the file is stored.</summary>
public sealed record StoredUnit(string Hash, string Text)
{
    /// <summary>True if the file has <see cref="ApplicationSettings"/>.</summary>
    public bool NeedsNewerFleetd => new XFleetSection("", new(UnitText.Read(Text))).FindNativeSetting() is not null;
}

/// <summary>A move or restore has taken a unit off the machine of its <c>MachineID=</c>. It counts while the file has that line.</summary>
/// <param name="Pin">The value of the line.</param>
public sealed record Relocation(string Pin, string Machine);
