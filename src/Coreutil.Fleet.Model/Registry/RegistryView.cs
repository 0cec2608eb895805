using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Registry.Watching;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Registry;

/// <summary>The value of a key, its created index, and its remaining TTL when it was listed (0: no TTL).</summary>
public readonly record struct MirroredKey(string Value, ulong CreatedIndex, long TtlSeconds = 0);

/// <summary>
/// Holds all keys of the registry and builds the snapshot from them. It parses only keys that changed since the last snapshot, so the cost of a change does not
/// depend on the size of the cluster. Not thread-safe.
/// </summary>
internal sealed class RegistryView
{
    private static readonly Branch _rosterMembers = new("x-roster", "members");
    private static readonly Branch _rosterWorkers = new("x-roster", "workers");
    private static readonly Branch _privatePorts = new("x-roster", "private-ports");

    private readonly Dictionary<Branch, Dictionary<string, MirroredKey>> _branches = [];
    private readonly HashSet<Branch> _dirty = [];
    private readonly HashSet<string> _departed = new(StringComparer.Ordinal);
    private readonly Dictionary<string, DataPlace> _placesById = new(StringComparer.Ordinal);
    private RegistrySnapshot _snapshot = RegistrySnapshot.Empty;

    // Null while nobody takes them.
    private RegistryChanges? _changes;

    /// <param name="name">The key relative to the root.</param>
    public bool Has(string name) => Split(name) is var (branch, leaf) && _branches.GetValueOrDefault(branch)?.ContainsKey(leaf) == true;

    /// <summary>Returns true if the value changed.</summary>
    /// <param name="name">The key relative to the root, such as <c>job/x.service/target</c>.</param>
    public bool Set(string name, MirroredKey key)
    {
        if (Split(name) is not var (branch, leaf))
        {
            return false;
        }

        if (!_branches.TryGetValue(branch, out var leaves))
        {
            _branches[branch] = leaves = new(StringComparer.Ordinal);
        }

        if (leaves.TryGetValue(leaf, out var known) && known.Value == key.Value)
        {
            return false;
        }

        leaves[leaf] = key;
        _dirty.Add(branch);
        if (branch.Category == "machines" && leaf == "object")
        {
            _departed.Remove(branch.Name);
        }

        if (branch.Category == "unit")
        {
            // The unit file may arrive after the job that uses it.
            _dirty.UnionWith(_snapshot.BrokenJobs.Keys.Select(name => new Branch("job", name)));
        }

        return true;
    }

    /// <summary>Removes a key and all keys below it.</summary>
    /// <param name="isDeliberate">True if the key was deleted, false if it expired.</param>
    public bool Remove(string name, bool isDeliberate)
    {
        string[] parts = name.Split('/', 3);
        Branch[] touched = parts switch
        {
            [""] => [.. _branches.Keys],
            [var category] => [.. _branches.Keys.Where(branch => branch.Category == category)],
            [var category, var branchName, ..] => [new(category, branchName)],
            _ => [],
        };
        bool isChanged = false;
        foreach (var branch in touched)
        {
            if (!_branches.TryGetValue(branch, out var leaves))
            {
                continue;
            }

            string? leaf = parts.Length == 3 ? parts[2] : null;
            foreach (string gone in leaves.Keys.Where(key => leaf is null || key == leaf || key.StartsWith(leaf + "/", StringComparison.Ordinal)).ToArray())
            {
                leaves.Remove(gone);
                isChanged = true;
                _dirty.Add(branch);
                if (branch.Category == "unit")
                {
                    _dirty.UnionWith(_snapshot.Jobs.Values.Where(job => job.Unit.Hash == branch.Name).Select(job => job.Name)
                        .Concat(_snapshot.BrokenJobs.Where(job => job.Value.UnitHash == branch.Name).Select(job => job.Key))
                        .Select(name => new Branch("job", name)));
                }

                if (branch.Category == "machines" && gone == "object" && isDeliberate)
                {
                    _departed.Add(branch.Name);
                }
            }
        }

        return isChanged;
    }

    /// <summary>Replaces all keys by those of a listing. Returns true if anything changed.</summary>
    public bool Replace(IReadOnlyDictionary<string, MirroredKey> all)
    {
        // Forget which machines left normally. They may have come back and vanished since, and a listing does not show that.
        bool isChanged = _departed.Count > 0;
        _dirty.UnionWith(_departed.Select(id => new Branch("machines", id)));
        _departed.Clear();
        string[] gone = [.. _branches.SelectMany(branch => branch.Value.Keys.Select(leaf => branch.Key.NameOf(leaf))).Where(name => !all.ContainsKey(name))];
        foreach (string name in gone)
        {
            isChanged |= Remove(name, isDeliberate: false);
        }

        foreach (var (name, key) in all)
        {
            isChanged |= Set(name, key);
        }

        return isChanged;
    }

    /// <inheritdoc cref="IRegistry.TakeChanges"/>
    public (RegistrySnapshot Snapshot, RegistryChanges? Changes) TakeChanges()
    {
        var taken = (Snapshot(), _changes);
        _changes = new();
        return taken;
    }

    public RegistrySnapshot Snapshot()
    {
        if (_dirty.Count == 0)
        {
            return _snapshot;
        }

        MarkInstancesOfNewOwners();
        MarkMachinesWithNewRoles();
        var registered = ReadMachines();
        var absent = _snapshot.Absent.ToBuilder();
        var hosts = _snapshot.Hosts.ToBuilder();
        var members = _snapshot.MemberMachines.ToBuilder();
        var baselines = _snapshot.Baselines.ToBuilder();
        var refills = _snapshot.Refills.ToBuilder();
        var jobs = _snapshot.Jobs.ToBuilder();
        var broken = _snapshot.BrokenJobs.ToBuilder();
        var states = _snapshot.StatesByUnit.ToBuilder();
        var events = _snapshot.EventBatches.ToBuilder();
        var changes = _snapshot.ChangeBatches.ToBuilder();
        var files = _snapshot.UnitFiles.ToBuilder();
        var drains = _snapshot.Drains.ToBuilder();
        var restarts = _snapshot.Restarts.ToBuilder();
        var operations = _snapshot.Operations.ToBuilder();
        var tickets = _snapshot.Tickets.ToBuilder();
        var apps = _snapshot.Apps.ToBuilder();
        var formerPreviews = _snapshot.FormerPreviews.ToBuilder();
        var formerUnits = _snapshot.FormerUnits;
        bool hasNewPreviews = _dirty.Any(branch => branch.Category is "x-apps" or "x-previews");
        var assignments = _snapshot.Assignments.ToBuilder();
        var secrets = _snapshot.Secrets.ToBuilder();
        var certificates = _snapshot.Certificates.ToBuilder();
        var notes = _snapshot.SupplyNotes.ToBuilder();
        var copies = _snapshot.Copies.ToBuilder();
        var dataMarks = _snapshot.DataMarks.ToBuilder();
        var backups = _snapshot.Backups.ToBuilder();
        var data = _snapshot.Data;
        var (move, deployments, preparations) = (_snapshot.Move, _snapshot.Deployments, _snapshot.Preparations);
        var (alerts, alertSetting) = (_snapshot.Alerts, _snapshot.AlertSetting);
        foreach (var branch in _dirty)
        {
            var leaves = _branches.GetValueOrDefault(branch) ?? [];
            NoteChange(branch);
            switch (branch.Category)
            {
                case "machines":
                    Put(absent, branch.Name, registered.ContainsKey(branch.Name) ? null : ReadAbsent(branch.Name, leaves));
                    break;
                case "x-hosts":
                    Put(hosts, branch.Name, leaves.TryGetValue("", out var host) ? RegistryJson.ReadHost(host.Value) : null);
                    break;
                case "x-members":
                    Put(members, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "x-baselines":
                    Put(baselines, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "x-refills":
                    Put(refills, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "job":
                    var (job, fault) = ReadJob(branch.Name, leaves);
                    Put(jobs, branch.Name, job);
                    Put(broken, branch.Name, fault);
                    bool hasFormerKeys = job is not null && FormerRecords.UnitParts.Any(leaves.ContainsKey);
                    formerUnits = hasFormerKeys ? formerUnits.Add(branch.Name) : formerUnits.Remove(branch.Name);
                    break;
                case "states":
                    var published = ReadStates(branch.Name, leaves, registered);
                    Put(states, branch.Name, published.IsEmpty ? null : published);
                    break;
                case "x-alerts" when branch.Name == "ledger":
                    alerts = OperationJson.ReadLedger(leaves.GetValueOrDefault("").Value);
                    break;
                case "x-alerts" when branch.Name == "receiver":
                    alertSetting = OperationJson.TryRead(leaves.GetValueOrDefault("").Value, OperationJson.Default.AlertSetting);
                    break;
                case "x-events":
                    Put(events, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "x-changes":
                    Put(changes, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "unit":
                    Put(files, branch.Name, leaves.Count > 0 ? leaves.GetValueOrDefault("").Value ?? "" : null);
                    break;
                case "x-assigned":
                    Put(assignments, branch.Name, leaves.TryGetValue("", out var record) ? new StoredAssignment(record.Value) : null);
                    break;
                case "x-drained":
                    Put(drains, branch.Name, leaves.Count > 0 ? OperationJson.ReadDrain(leaves.GetValueOrDefault("").Value) : null);
                    break;
                case "x-restarts":
                    var restart = OperationJson.ReadRestart(leaves.GetValueOrDefault("").Value);
                    Put(restarts, branch.Name, restart?.Name == branch.Name ? restart : null);
                    break;
                case "x-operations":
                    var operation = OperationJson.ReadOperation(leaves.GetValueOrDefault("").Value);
                    Put(operations, branch.Name, operation?.Id == branch.Name ? operation : null);
                    break;
                case "x-tickets":
                    Put(tickets, branch.Name, ReadTicket(leaves.GetValueOrDefault("")));
                    break;
                case "x-apps":
                    string app = branch.Name == RegistryKeys.WithoutApp ? "" : branch.Name;
                    Put(apps, app, OperationJson.ReadApp(app, leaves.GetValueOrDefault("").Value));
                    break;
                case "x-previews":
                    Put(formerPreviews, branch.Name, OperationJson.ReadPreview(leaves.GetValueOrDefault(FormerRecords.PreviewPart).Value));
                    break;
                case "x-secrets":
                    Put(secrets, branch.Name, leaves.Count > 0 ? ReadSecret(branch.Name, leaves) : null);
                    break;
                case "x-certificates":
                    Put(certificates, branch.Name, ReadAll(leaves, OperationJson.Default.CertificateRecord).GetValueOrDefault(""));
                    break;
                case "x-copies":
                    Put(copies, branch.Name, OperationJson.ReadCopy(leaves.GetValueOrDefault("").Value));
                    break;
                case "x-data":
                    data = ReadData(data, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "x-backups":
                    Put(backups, branch.Name, OperationJson.ReadBackup(branch.Name, leaves.GetValueOrDefault("").Value));
                    break;
                case "x-data-read":
                    Put(dataMarks, branch.Name, leaves.GetValueOrDefault("").Value);
                    break;
                case "x-supplies":
                    Put(notes, branch.Name, leaves.Count > 0 ? ReadAll(leaves, OperationJson.Default.SupplyNote) : null);
                    break;
                case "x-preparations" when branch.Name == "current":
                    preparations = OperationJson.ReadPreparations(leaves.GetValueOrDefault("").Value);
                    break;
                case "x-moves" when branch.Name == "current":
                    move = OperationJson.ReadMove(leaves.GetValueOrDefault("").Value);
                    break;
                case "x-deployments" when int.TryParse(branch.Name, NumberStyles.None, CultureInfo.InvariantCulture, out int number):
                    deployments = leaves.Count == 0 ? deployments.Remove(number)
                        : deployments.SetItem(number, ReadDeployment(number, leaves));
                    break;
                default:
                    break;
            }

            if (leaves.Count == 0)
            {
                _branches.Remove(branch);
            }
        }

        _dirty.Clear();
        return _snapshot = new()
        {
            Machines = registered,
            Absent = absent.ToImmutable(),
            Hosts = hosts.ToImmutable(),
            MemberMachines = members.ToImmutable(),
            Baselines = baselines.ToImmutable(),
            Refills = refills.ToImmutable(),
            Jobs = jobs.ToImmutable(),
            BrokenJobs = broken.ToImmutable(),
            StatesByUnit = states.ToImmutable(),
            Alerts = alerts,
            AlertSetting = alertSetting,
            EventBatches = events.ToImmutable(),
            ChangeBatches = changes.ToImmutable(),
            UnitFiles = files.ToImmutable(),
            Assignments = assignments.ToImmutable(),
            Drains = drains.ToImmutable(),
            Restarts = restarts.ToImmutable(),
            Operations = operations.ToImmutable(),
            Tickets = tickets.ToImmutable(),
            Apps = apps.ToImmutable(),
            Previews = hasNewPreviews ? ReadPreviews(apps.Values, formerPreviews.Values) : _snapshot.Previews,
            FormerPreviews = formerPreviews.ToImmutable(),
            FormerUnits = formerUnits,
            RecordFormat = ValueOf("records"),
            EngineVersion = _branches.GetValueOrDefault(new("engine", "version"))?.GetValueOrDefault("").Value,
            Secrets = secrets.ToImmutable(),
            Certificates = certificates.ToImmutable(),
            Copies = copies.ToImmutable(),
            SupplyNotes = notes.ToImmutable(),
            HasNewerUnits = _branches.GetValueOrDefault(new("x-registry", "newer-units")) is { Count: > 0 },
            Preparations = preparations,
            Data = data,
            DataMarks = dataMarks.ToImmutable(),
            Backups = backups.ToImmutable(),
            ClusterBackupSecret = ValueOf("backup-secret"),
            ClusterBackup = OperationJson.TryRead(ValueOf("backup-state"), OperationJson.Default.ClusterBackupState) ?? new(),
            RestoredLineage = ValueOf("lineage"),
            HasPortChoice = _branches.ContainsKey(_privatePorts),
            PublicNetworks = _branches.GetValueOrDefault(new("x-roster", "networks"))?.GetValueOrDefault("").Value ?? "",
            Move = move,
            Deployments = deployments,
            Epoch = ValueOf("epoch"),
            IsSettling = _branches.GetValueOrDefault(new("x-registry", "settling")) is { Count: > 0 }
                || _branches.GetValueOrDefault(new("x-registry", "unsettled")) is { Count: > 0 },
            Layout = registered == _snapshot.Machines ? _snapshot.Layout : RegistryLayouts.Select([.. registered.Values]),
        };

        string? ValueOf(string name) => _branches.GetValueOrDefault(new("x-registry", name))?.GetValueOrDefault("").Value;
    }

    private static Deployment ReadDeployment(int number, Dictionary<string, MirroredKey> leaves)
    {
        const string Runs = "runs/";
        var runs = leaves.Where(leaf => leaf.Key.StartsWith(Runs, StringComparison.Ordinal));
        var read = OperationJson.ReadDeployment(number, leaves.GetValueOrDefault("plan").Value, leaves.GetValueOrDefault("progress").Value);
        return read with { PrunedRuns = runs.ToImmutableDictionary(leaf => leaf.Key[Runs.Length..], leaf => leaf.Value.Value) };
    }

    private static Ticket? ReadTicket(MirroredKey key)
    {
        var ticket = OperationJson.TryRead(key.Value, OperationJson.Default.Ticket);
        return ticket is { Sequence: 0 } ? ticket with { Sequence = key.CreatedIndex } : ticket;
    }

    private ImmutableSortedDictionary<string, Preview> ReadPreviews(IEnumerable<AppRecord> apps, IEnumerable<Preview> former)
    {
        var previews = former.UnionBy(apps.SelectMany(app => app.Previews), preview => preview.Id);
        return RegistrySnapshot.Sorted<Preview>().AddRange(previews.ToDictionary(preview => preview.Id, WithHolders));

        Preview WithHolders(Preview preview)
        {
            var leaves = _branches.GetValueOrDefault(new("x-previews", preview.Id)) ?? [];
            var holders = leaves.Where(leaf => leaf.Key != FormerRecords.PreviewPart);
            return preview with { Holders = holders.ToDictionary(leaf => Path.GetFileName(leaf.Key), leaf => leaf.Value.Value) };
        }
    }

    /// <summary>Returns null for a unit that has only the keys of fleet 1.0, or does not exist.</summary>
    private UnitRecord? RecordOf(string unit)
    {
        if (_branches.GetValueOrDefault(new("job", unit)) is not { } leaves || !leaves.TryGetValue("object", out var stored))
        {
            return null;
        }

        bool hasRecord = leaves.ContainsKey("x-unit") || FormerRecords.UnitParts.Any(leaves.ContainsKey);
        return hasRecord ? OperationJson.ReadUnit(unit, stored.CreatedIndex, part => leaves.GetValueOrDefault(part).Value) : null;
    }

    /// <summary>An instance belongs to the application of its template, and is deployed with it, whatever has created it.</summary>
    private void MarkInstancesOfNewOwners()
    {
        var templates = _dirty.Where(branch => branch.Category == "job").Select(branch => branch.Name)
            .Where(name => UnitName.IsTemplate(name) && HasChanged(name, _snapshot.Jobs.GetValueOrDefault(name))).ToHashSet();
        if (templates.Count > 0)
        {
            var instances = _snapshot.Jobs.Values.Where(job => templates.Contains(job.Service));
            _dirty.UnionWith(instances.Select(job => new Branch("job", job.Name)));
        }

        bool HasChanged(string name, Job? known) =>
            (RecordOf(name) is { } unit ? (unit.App, unit.IsDeployed) : (null, false)) != (known?.App, known?.IsDeployed == true);
    }

    private bool IsMember(string machineId) =>
        _branches.GetValueOrDefault(_rosterMembers)?.GetValueOrDefault(machineId).Value is { } entry && RegistryJson.IsAdmitted(entry);

    private WorkerGrant? GrantOf(string machineId) =>
        _branches.GetValueOrDefault(_rosterWorkers)?.GetValueOrDefault(machineId).Value is { } entry ? RegistryJson.ReadGrant(entry) : null;

    private bool HasPrivatePorts() =>
        _branches.GetValueOrDefault(_privatePorts)?.GetValueOrDefault("").Value is { } setting && RegistryJson.IsSwitchedOn(setting);

    private void MarkMachinesWithNewRoles()
    {
        if (_dirty.Contains(_privatePorts))
        {
            _dirty.UnionWith(_snapshot.Machines.Keys.Select(id => new Branch("machines", id)));
        }

        if (_dirty.Contains(_rosterMembers) || _dirty.Contains(_rosterWorkers))
        {
            var changed = _snapshot.Machines.Values.Where(one => one.IsMember != IsMember(one.Id) || one.Grant != GrantOf(one.Id));
            _dirty.UnionWith(changed.Select(machine => new Branch("machines", machine.Id)));
        }
    }

    /// <summary>Machines come first, because they decide whether a state is stale. It marks the states that may change.</summary>
    private ImmutableSortedDictionary<string, MachineState> ReadMachines()
    {
        var machines = _snapshot.Machines.ToBuilder();
        var altered = new HashSet<string>(StringComparer.Ordinal);
        foreach (var branch in _dirty.Where(branch => branch.Category == "machines"))
        {
            var machine = ReadMachine(branch.Name, _branches.GetValueOrDefault(branch) ?? []);
            Put(machines, branch.Name, machine);
            if (!StaleStates.AreAlike(machine, _snapshot.Machines.GetValueOrDefault(branch.Name)))
            {
                altered.Add(branch.Name);
            }
        }

        if (altered.Count > 0)
        {
            var concerned = _snapshot.States.Where(state => altered.Contains(state.MachineId));
            _dirty.UnionWith(concerned.Select(state => new Branch("states", state.UnitName)));
        }

        return machines.ToImmutable();
    }

    private void NoteChange(Branch branch)
    {
        if (_changes is not { } changes)
        {
            return;
        }

        if (branch.Category is "job" or "states")
        {
            changes.Units.Add(branch.Name);
        }
        else if (branch.Category is "machines" or "x-assigned")
        {
            changes.Machines.Add(branch.Name);
        }

        // A former leader would otherwise keep the name of each unit that comes and goes.
        if (changes.Units.Count + changes.Machines.Count > _branches.Count)
        {
            _changes = null;
        }
    }

    private DataCatalog ReadData(DataCatalog catalog, string id, string? text)
    {
        var record = OperationJson.ReadData(id, text);
        _placesById.Remove(id, out var place);
        if (record is not null)
        {
            _placesById[id] = place = record.Place;
        }

        if (place is null)
        {
            return catalog;
        }

        _changes?.Data.Add(place);
        return catalog.With(place, record);
    }

    private MachineState? ReadMachine(string id, Dictionary<string, MirroredKey> leaves)
    {
        if (!leaves.TryGetValue("object", out var stored) || RegistryJson.ReadMachine(id, stored.Value) is not { } machine)
        {
            return null;
        }

        // A token replaces what the worker says of itself. Only members can write the keys that override both.
        if (GrantOf(id) is { } grant)
        {
            machine = machine with { Grant = grant, Metadata = grant.ReadMetadata() };
        }

        const string Metadata = "metadata/";
        return machine.WithDynamicMetadata(leaves
            .Where(leaf => leaf.Key.StartsWith(Metadata, StringComparison.Ordinal))
            .Select(leaf => KeyValuePair.Create(leaf.Key[Metadata.Length..], leaf.Value.Value))) with
        {
            ApiAddress = leaves.TryGetValue("x-api", out var api) ? api.Value : null,
            IsMember = IsMember(id),
            HasPrivatePorts = HasPrivatePorts(),
        };
    }

    private AbsentMachine? ReadAbsent(string id, Dictionary<string, MirroredKey> leaves)
    {
        bool isGone = _departed.Contains(id) || leaves.ContainsKey("x-gone");
        bool hasNotes = leaves.Keys.Any(leaf => leaf.StartsWith("x-", StringComparison.Ordinal) && leaf != "x-lost");
        var lastSight = leaves.TryGetValue("x-lost", out var lost) ? RegistryJson.ReadLastSight(lost.Value) : null;
        var hold = leaves.TryGetValue("x-hold", out var held) ? Holds.Read(held.Value) : TimeSpan.Zero;
        return isGone || hasNotes || lastSight is not null ? new(isGone, hasNotes, hold) { LastSight = lastSight } : null;
    }

    private (Job? Job, BrokenJob? Fault) ReadJob(string name, Dictionary<string, MirroredKey> leaves)
    {
        // Without an object there is no job. Other keys are remains of a destroyed job, such as a late heartbeat.
        if (!leaves.TryGetValue("object", out var stored))
        {
            return (null, null);
        }

        if (RegistryJson.ReadJobVersion(stored.Value) is not var (hash, exceptions))
        {
            return (null, new("its object names no unit file", null));
        }

        if (!_branches.TryGetValue(new("unit", hash), out var unit) || !unit.TryGetValue("", out var wrapped)
            || RegistryJson.ReadUnit(wrapped.Value) is not { } text)
        {
            return (null, new("its unit file is not in the registry", hash));
        }

        // The target state is missing between the two writes that create a job. Treat it as inactive.
        string? word = Value("target-state");
        if ((word is null ? TargetState.Inactive : TargetStateNames.Parse(word)) is not { } target)
        {
            return (null, new($"its target state \"{word}\" is not inactive, loaded or launched", hash));
        }

        // Reuse the parsed requirements, because the text rarely changes while the states change often.
        var record = RecordOf(name);
        var requirements = _snapshot.Jobs.TryGetValue(name, out var before) && before.Unit.Hash == hash && !before.StaysSticky
            && before.Relocation is null && (!before.IsDeployed || IsDeployed(before.Requirements))
            ? before.Requirements
            : UnitText.ReadRequirements(name, UnitText.Read(text));
        bool isDeployed = IsDeployed(requirements);
        requirements = isDeployed ? requirements.AsDeployed() : requirements;
        bool staysSticky = record?.StickyFile == hash;
        return (new()
        {
            Name = name,
            Id = record?.Id,
            Unit = new(hash, text),
            Exceptions = exceptions,
            TargetState = target,
            TargetMachine = requirements.IsGlobal ? null : Value("target"),
            LaunchedOn = Value("job-state"),
            App = record?.App ?? RecordOfService(requirements)?.App,
            IsDeployed = isDeployed,
            StopId = Value("x-stopped"),
            StopIndex = leaves.GetValueOrDefault("x-stopped").CreatedIndex,
            IsSetByUser = record?.IsSetByUser == true,
            CreatedIndex = stored.CreatedIndex,
            Requirements = staysSticky ? requirements with { IsSticky = true } : requirements,
            StaysSticky = staysSticky,
            Relocation = record?.Relocation,
            Runs = OperationJson.ReadRuns(Value("x-runs")),
            Repairs = OperationJson.TryRead(Value("x-repairs"), OperationJson.Default.RepairRecord),
        }, null);

        string? Value(string part) => leaves.TryGetValue(part, out var key) ? key.Value : null;

        UnitRecord? RecordOfService(XFleetRequirements own) => RecordOf(Instance.ServiceOf(own.StandsFor ?? name));

        bool IsDeployed(XFleetRequirements own) => record?.IsDeployed == true || RecordOfService(own)?.IsDeployed == true;
    }

    private static ImmutableSortedDictionary<string, PublishedState> ReadStates(
        string unit, Dictionary<string, MirroredKey> leaves, ImmutableSortedDictionary<string, MachineState> machines) => leaves
        .Select(leaf => RegistryJson.ReadState(unit, leaf.Key, leaf.Value.Value))
        .OfType<PublishedState>()
        .Select(state => StaleStates.Filter(state, machines.GetValueOrDefault(state.MachineId)))
        .ToImmutableSortedDictionary(state => state.MachineId, state => state, StringComparer.Ordinal);

    private static StoredSecret ReadSecret(string name, Dictionary<string, MirroredKey> leaves)
    {
        var times = ReadAll(leaves, OperationJson.Default.SealedSecret).ToDictionary(value => value.Key, value => value.Value.Time);
        bool hasCurrent = leaves.TryGetValue("current", out var current) && times.ContainsKey(current.Value);
        return new(hasCurrent ? new(name, current.Value) : null, times);
    }

    /// <summary>Leaves out the keys whose values are not of this type.</summary>
    private static Dictionary<string, T> ReadAll<T>(Dictionary<string, MirroredKey> leaves, JsonTypeInfo<T> type)
        where T : class
    {
        var all = new Dictionary<string, T>(StringComparer.Ordinal);
        foreach (var (leaf, key) in leaves)
        {
            if (OperationJson.TryRead(key.Value, type) is { } value)
            {
                all[leaf] = value;
            }
        }

        return all;
    }

    private static void Put<T>(ImmutableSortedDictionary<string, T>.Builder all, string name, T? value)
        where T : class
    {
        if (value is null)
        {
            all.Remove(name);
        }
        else
        {
            all[name] = value;
        }
    }

    private static (Branch Branch, string Leaf)? Split(string name) => name.Split('/', 3) switch
    {
        [var category, var branch, var leaf] => (new(category, branch), leaf),
        [var category, var branch] => (new(category, branch), ""),
        _ => null,
    };

    /// <summary>A group of keys that are parsed together: a job, a machine, a unit file, or the states of a unit.</summary>
    private readonly record struct Branch(string Category, string Name)
    {
        public string NameOf(string leaf) => leaf.Length == 0 ? $"{Category}/{Name}" : $"{Category}/{Name}/{leaf}";
    }
}
