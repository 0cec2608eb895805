using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Terminals;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Migrations;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Registry;

/// <summary>The values of the registry's keys, byte for byte as fleet 1.0 writes them. Readers return null for invalid text.</summary>
public static class RegistryJson
{
    /// <summary>Additional members of coreutil. Upstream fleet ignores unknown members.</summary>
    private const string InstanceMember = "x-instance";

    private const string NativeMember = "x-native";
    private const string MemoryMember = "x-memory";
    private const string CpusMember = "x-cpus";
    private const string ExceptionsMember = "x-hashes";
    private const string VersionMember = "x-version";
    private const string LeavingMember = "x-leaving";
    private const string CrashLoopMember = "x-crash-loop";
    private const string CleanRestartMember = "x-clean-restart";
    private const string IngressMember = "x-ingress";
    private const string FilterMember = "x-port-filter";
    private const string EngineMember = "x-container-engine";
    private const string ArchitectureMember = "x-architecture";
    private const string DataMember = "x-data-of";
    private const string DiskMember = "x-disk";
    private const string VitalsMember = "x-vitals";
    private const string ResticMember = "x-restic";
    private const string PathsMember = "x-lacking-paths";
    private const string PackagesMember = "x-packages";
    private const string FencesMember = "x-fences";
    private const string FenceWaitMember = "x-fence-wait";
    private const string RebootMember = "x-reboot-required";
    private const string EndpointMember = "x-endpoint";
    private const string WithdrawalMember = "x-withdrawal";
    private const string CheckWarningMember = "x-check-warning";
    private const string FailuresMember = "x-failures";
    private const string HostNameMember = "x-hostname";
    private const string AddressLostMember = "x-address-lost";
    private const string UnreportedMember = "x-unreported";
    private const string KeyMember = "x-secret-key";
    private const string TextMember = "x-text";
    private static readonly JsonWriterOptions _options = new() { Encoder = GoJsonEncoder.Instance };

    public static string WriteMachine(MachineState machine) => Write(json =>
    {
        json.WriteString("ID", machine.Id);
        json.WriteString("PublicIP", machine.PublicIp);
        json.WritePairs("Metadata", machine.Metadata);
        json.WriteStartObject("Capabilities");
        json.WriteBoolean("DISABLE_ENGINE", machine.IsEngineDisabled);
        json.WriteBoolean("GRPC", false);
        json.WriteEndObject();
        json.WriteString("Version", machine.Version);
        if (machine.IsNative)
        {
            json.WriteString(InstanceMember, machine.Instance);
            json.WriteNumber(PreviousRelease.RevisionMember, PreviousRelease.Revision);
            json.WriteIfNotEmpty(VersionMember, machine.CoreutilVersion);
        }

        json.WriteIfNotEmpty(HostNameMember, machine.HostName);
        json.WriteIfTrue(AddressLostMember, machine.HasLostAddress);
        json.WriteIfTrue(UnreportedMember, machine.HasUnreportedUnits);
        json.WriteIfPresent(KeyMember, machine.SecretKeyId);
        if (machine.ContainerEngine is { } engine)
        {
            json.WriteString(EngineMember, $"{engine}");
            json.WriteString(ArchitectureMember, machine.Architecture);
        }

        json.WriteIfPresent(DiskMember, machine.Disk);
        json.WriteIfTrue(ResticMember, machine.HasRestic);
        json.WriteIfPresent(PackagesMember, machine.PackageManager);
        json.WriteIfPresent(FencesMember, machine.Fences == FenceScope.None ? null : $"{machine.Fences}");
        if (machine.CanReboot)
        {
            json.WriteBoolean(RebootMember, machine.NeedsReboot);
        }

        if (!machine.LackingPaths.IsEmpty)
        {
            json.WriteStrings(PathsMember, machine.LackingPaths);
        }

        if (!machine.DataOf.IsEmpty)
        {
            json.WritePairs(DataMember, machine.DataOf);
        }

        if (machine.Ingress is { } ingress)
        {
            json.WritePropertyName(IngressMember);
            JsonSerializer.Serialize(json, ingress, OperationJson.Default.IngressState);
        }

        if (!machine.Vitals.IsEmpty)
        {
            json.WritePropertyName(VitalsMember);
            JsonSerializer.Serialize(json, machine.Vitals, OperationJson.Default.MachineVitals);
        }

        if (machine.PortFilter is { } filter)
        {
            json.WriteStartObject(FilterMember);
            json.WriteString("error", filter.Error);
            json.WriteString("applied", filter.Applied);
            json.WriteString("source", filter.Source);
            json.WriteEndObject();
        }

        if (machine.LeavesWith is { } kept)
        {
            json.WriteStrings(LeavingMember, kept);
        }

        if (machine.Cpus > 0)
        {
            json.WriteNumber(MemoryMember, machine.Memory);
            json.WriteNumber(CpusMember, machine.Cpus);
        }
    });

    public static MachineState? ReadMachine(string id, string text) => Read(text, root => new MachineState
    {
        Id = id,
        PublicIp = Text(root, "PublicIP") ?? "",
        HostName = ForeignName.Clean(Text(root, HostNameMember)),
        Metadata = ReadPairs(root, "Metadata"),
        IsEngineDisabled = root.TryGetProperty("Capabilities", out var capabilities) && capabilities.ValueKind == JsonValueKind.Object
            && capabilities.TryGetProperty("DISABLE_ENGINE", out var disabled) && disabled.ValueKind == JsonValueKind.True,
        Version = Text(root, "Version") ?? "",
        CoreutilVersion = ForeignName.Clean(Text(root, VersionMember)),
        Instance = Text(root, InstanceMember) ?? "",
        Memory = root.TryGetProperty(MemoryMember, out var memory) ? memory.GetUInt64() : 0,
        Cpus = root.TryGetProperty(CpusMember, out var cpus) ? cpus.GetInt32() : 0,
        IsNative = root.TryGetProperty(InstanceMember, out _),
        LeavesWith = ReadNames(root, LeavingMember),
        SecretKeyId = Text(root, KeyMember),
        HasLostAddress = root.TryGetProperty(AddressLostMember, out _),
        HasUnreportedUnits = root.TryGetProperty(UnreportedMember, out _),
        ContainerEngine = Enum.TryParse(Text(root, EngineMember), out ContainerEngine engine) ? engine : null,
        Disk = LocalDisk.Parse(Text(root, DiskMember)),
        DataOf = ReadPairs(root, DataMember),
        HasRestic = root.TryGetProperty(ResticMember, out _),
        LackingPaths = ReadNames(root, PathsMember) ?? [],
        PackageManager = Text(root, PackagesMember),
        Fences = Enum.TryParse(Text(root, FencesMember), out FenceScope scope) ? scope : FenceScope.None,
        CanReboot = root.TryGetProperty(RebootMember, out var required),
        NeedsReboot = required.ValueKind == JsonValueKind.True,
        Architecture = ForeignName.Clean(Text(root, ArchitectureMember)),
        Vitals = root.TryGetProperty(VitalsMember, out var vitals) ? OperationJson.ReadVitals(vitals.GetRawText()) : MachineVitals.None,
        PortFilter = root.TryGetProperty(FilterMember, out var filter) ? ReadPortFilter(filter) : null,
        Ingress = root.TryGetProperty(IngressMember, out var ingress) ? ingress.Deserialize(OperationJson.Default.IngressState) : null,
    });

    public static bool IsSwitchedOn(string setting) => Read(setting, root => root.GetProperty("isOn").GetBoolean());

    /// <summary>True for an entry of the roster whose machine is not removed.</summary>
    public static bool IsAdmitted(string entry) => Read(entry, root => Text(root, "state")) is "Present" or "Leaving";

    /// <summary>Returns the limits in an entry of the roster, or null.</summary>
    public static WorkerGrant? ReadGrant(string entry) => Read(entry, root =>
        root.TryGetProperty("grant", out var grant) ? new WorkerGrant(Text(grant, "metadata") ?? "", Text(grant, "apps") ?? "") : null);

    /// <summary>fleet 1.0 reads only <c>Raw</c>. For a unit with settings that it does not know, no machine fits that text.</summary>
    public static string WriteUnit(StoredUnit unit) => Write(json =>
    {
        if (!unit.NeedsNewerFleetd)
        {
            json.WriteString("Raw", unit.Text);
            return;
        }

        var unmet = new UnitOption(XFleetRequirements.Section, "MachineMetadata", XFleetRequirements.NewerFleetd);
        json.WriteString("Raw", new UnitFile(UnitText.Read(unit.Text).Add(unmet)).Serialise());
        json.WriteString(TextMember, unit.Text);
    });

    public static string? ReadUnit(string text) =>
        Read(text, root => Text(root, StoredMarks.SourceMember) ?? Text(root, TextMember) ?? Text(root, "Raw"));

    /// <summary>Writes a job's object. The hash is an array of twenty numbers, as Go encodes a [20]byte.</summary>
    public static string WriteJobObject(string name, JobVersion version) => Write(json =>
    {
        json.WriteString("Name", name);
        json.WriteArray("UnitHash", Convert.FromHexString(version.Hash), part => json.WriteNumberValue(part));
        if (!version.Exceptions.IsEmpty)
        {
            json.WritePairs(ExceptionsMember, version.Exceptions);
        }
    });

    public static JobVersion? ReadJobVersion(string text) => Read(text, root =>
        root.TryGetProperty("UnitHash", out var hash) && hash.ValueKind == JsonValueKind.Array
            ? new JobVersion(Convert.ToHexStringLower([.. hash.EnumerateArray().Select(part => part.GetByte())]), ReadPairs(root, ExceptionsMember))
            : null);

    public static string WriteState(PublishedState state) => Write(json =>
    {
        json.WriteString("loadState", state.State.LoadState);
        json.WriteString("activeState", state.State.ActiveState);
        json.WriteString("subState", state.State.SubState);
        json.WriteStartObject("machineState");
        json.WriteString("ID", state.MachineId);
        json.WriteString("PublicIP", "");
        json.WriteNull("Metadata");
        json.WriteNull("Capabilities");
        json.WriteString("Version", "");
        json.WriteEndObject();
        json.WriteString("unitHash", state.UnitHash);
        RestartsJson.Write(json, state.State.Restarts);
        TroubleJson.Write(json, state);
        json.WriteIfPresent(InstanceMember, state.Instance);
        json.WriteIfPresent(EndpointMember, state.Endpoint);
        if (state.Withdrawal is { } withdrawal)
        {
            json.WritePropertyName(WithdrawalMember);
            JsonSerializer.Serialize(json, withdrawal, OperationJson.Default.Withdrawal);
        }

        json.WriteIfPresent(CheckWarningMember, state.CheckWarning);
        ContainerJson.Write(json, state.Container);
        if (state.Failures > 0)
        {
            json.WriteNumber(FailuresMember, state.Failures);
        }

        json.WriteIfPresent(FenceWaitMember, state.FenceWait is { } wait ? Holds.Write(wait) : null);
        json.WriteIfTrue(CrashLoopMember, state.IsInCrashLoop);
        json.WriteIfTrue(CleanRestartMember, state.State.IsRestartClean);
    });

    public static PublishedState? ReadState(string unitName, string machineId, string text) => Read(text, root => new PublishedState(
        unitName,
        machineId,
        new(Text(root, "loadState") ?? "", Text(root, "activeState") ?? "", Text(root, "subState") ?? "")
        {
            Restarts = RestartsJson.Read(root),
            IsRestartClean = root.TryGetProperty(CleanRestartMember, out var clean) && clean.GetBoolean(),
            IsQueued = TroubleJson.ReadCode(root) == TroubleCode.Queued,
        },
        Text(root, "unitHash") ?? "")
    {
        Trouble = TroubleJson.Read(root),
        TroubleCode = TroubleJson.ReadCode(root),
        Instance = Text(root, InstanceMember),
        Endpoint = Text(root, EndpointMember),
        Withdrawal = ReadWithdrawal(root),
        PrimaryClaim = TroubleJson.ReadClaim(root),
        CheckWarning = Text(root, CheckWarningMember),
        Container = ContainerJson.Read(root),
        Start = TroubleJson.ReadStart(root),
        FenceWait = Text(root, FenceWaitMember) is { } wait ? Holds.Read(wait) : null,
        IsInCrashLoop = root.TryGetProperty(CrashLoopMember, out var loop) && loop.GetBoolean(),
        Failures = root.TryGetProperty(FailuresMember, out var failures) ? failures.GetInt32() : 0,
    });

    public static string WriteDeparture(Departure departure) => Write(json =>
    {
        json.WriteString("machineID", departure.MachineId);
        json.WriteBoolean("hadTrouble", departure.HadTrouble);
    });

    public static Departure? ReadDeparture(string text) => Read(text, root => new Departure(
        Text(root, "machineID") ?? throw new FormatException("a departure without a machine"),
        root.TryGetProperty("hadTrouble", out var trouble) && trouble.GetBoolean()));

    public static string WriteFormerMachine(FormerMachine former) => Write(json =>
    {
        json.WriteString("machineID", former.Machine);
        json.WriteString("left", former.Left);
    });

    public static FormerMachine? ReadFormerMachine(string key, string text) => Path.GetFileName(key).Split(',', 2) is [var unit, var id]
        ? Read(text, root => new FormerMachine(unit, id, root.GetProperty("left").GetDateTimeOffset()))
        : null;

    public static string WriteLastSight(LastSight sight) => Write(json =>
    {
        json.WriteString("lastSeen", sight.Time);
        json.WriteString("publicIP", sight.PublicIp);
    });

    public static LastSight? ReadLastSight(string text) =>
        Read(text, root => new LastSight(root.GetProperty("lastSeen").GetDateTimeOffset(), Text(root, "publicIP") ?? ""));

    public static string WriteHost(KnownHost host) => Write(json =>
    {
        json.WriteString("publicIP", host.PublicIp);
        json.WriteString("hostName", host.Name);
        json.WriteIfTrue("forgotten", host.IsForgotten);
        json.WriteIfTrue("ingress", host.HasIngress);
    });

    public static KnownHost? ReadHost(string text) =>
        Read(text, root => new KnownHost(Text(root, "publicIP") ?? "", ForeignName.Clean(Text(root, "hostName")))
        {
            IsForgotten = root.TryGetProperty("forgotten", out var forgotten) && forgotten.GetBoolean(),
            HasIngress = root.TryGetProperty("ingress", out var ingress) && ingress.GetBoolean(),
        });

    public static string WriteLease(string machineId, int version, RegistryLayout? layout) => Write(json =>
    {
        json.WriteString("MachineID", machineId);
        json.WriteNumber("Version", version);
        json.WriteNumber(PreviousRelease.RevisionMember, PreviousRelease.Revision);
        switch (layout)
        {
            case RegistryLayout.Native:
                json.WriteBoolean(NativeMember, true);
                break;
            case null:
                json.WriteNull(NativeMember);
                break;
            default:
                break;
        }
    });

    /// <summary>Reads the lease. A value that is not JSON is a machine ID of the first protocol.</summary>
    public static LeaseHolder ReadLease(string text) =>
        Read(text, root => new LeaseHolder(
            Text(root, "MachineID") ?? "",
            root.TryGetProperty("Version", out var version) ? version.GetInt32() : 0,
            ReadLayout(root))
        {
            IsNative = root.TryGetProperty(PreviousRelease.RevisionMember, out _),
        })
        ?? new(text, 0, RegistryLayout.Original);

    public static string WriteAssignment(Assignment assignment) => Write(json =>
    {
        json.WriteBoolean("standby", assignment.IsStandby);
        json.WriteObjects("units", assignment.Units, unit =>
        {
            json.WriteString("name", unit.Name);
            json.WriteString("hash", unit.Hash);
            json.WriteString("state", unit.TargetState.ToWireName());
            json.WriteIfPresent("stopped", unit.StopId);
            if (assignment.Previews.TryGetValue(unit.Name, out string? preview))
            {
                json.WriteString("preview", preview);
            }
        });
        if (!assignment.Leaving.IsEmpty)
        {
            json.WriteStrings("leaving", assignment.Leaving);
        }

        if (!assignment.Finished.IsEmpty)
        {
            json.WriteStrings("finished", assignment.Finished);
        }

        if (!assignment.OnTrial.IsEmpty)
        {
            json.WriteStrings("onTrial", assignment.OnTrial);
        }

        if (assignment.Fenced is { } fenced)
        {
            json.WriteStrings("fenced", fenced);
        }

        if (!assignment.Preparations.IsEmpty)
        {
            json.WritePropertyName("prepare");
            json.WriteRawValue(OperationJson.WritePreparations(assignment.Preparations));
        }

        if (!assignment.Copies.IsEmpty)
        {
            json.WritePropertyName("copies");
            JsonSerializer.Serialize(json, assignment.Copies, OperationJson.Default.RecordedCopies);
        }

        if (!assignment.Siblings.IsEmpty)
        {
            json.WritePropertyName("siblings");
            JsonSerializer.Serialize(json, assignment.Siblings, OperationJson.Default.Siblings);
        }

        json.WriteIfPresent("disk", assignment.Disk);
        json.WriteIfPresent("reboot", assignment.Reboot);
        json.WriteIfPresent("epoch", assignment.Epoch);
    });

    public static Assignment? ReadAssignment(string text) => Read(text, root => new Assignment(
        root.GetProperty("standby").GetBoolean(),
        [.. root.GetProperty("units").EnumerateArray().Select(ReadDesiredUnit)])
    {
        Leaving = ReadNames(root, "leaving") ?? [],
        Finished = ReadNames(root, "finished") ?? [],
        Fenced = ReadNames(root, "fenced"),
        OnTrial = ReadNames(root, "onTrial") ?? [],
        Preparations = root.TryGetProperty("prepare", out var list) ? OperationJson.ReadPreparations(list.GetRawText()) : [],
        Copies = root.TryGetProperty("copies", out var copies) ? copies.Deserialize(OperationJson.Default.RecordedCopies) : [],
        Siblings = root.TryGetProperty("siblings", out var siblings) ? siblings.Deserialize(OperationJson.Default.Siblings) : [],
        Disk = Text(root, "disk"),
        Reboot = Text(root, "reboot"),
        Previews = root.GetProperty("units").EnumerateArray().Where(unit => Text(unit, "preview") is not null)
            .ToImmutableDictionary(unit => Text(unit, "name")!, unit => Text(unit, "preview")!),
        Epoch = Text(root, "epoch"),
    });

    /// <summary>A worker chooses these texts, and they reach the terminal of root.</summary>
    private static PortFilterState ReadPortFilter(JsonElement filter)
    {
        return new(Plain("error"), Plain("applied"), Plain("source"));

        string? Plain(string name) => Text(filter, name) is { } text ? PlainText.Of(text) : null;
    }

    private static DesiredUnit ReadDesiredUnit(JsonElement unit) => new(
        Text(unit, "name") ?? throw new FormatException("a unit without a name"),
        Text(unit, "hash") ?? throw new FormatException("a unit without a hash"),
        TargetStateNames.Parse(Text(unit, "state")) ?? throw new FormatException("a unit without a state"))
    {
        StopId = Text(unit, "stopped"),
    };

    /// <summary>A reason of a later release must not make the whole state unreadable.</summary>
    private static Withdrawal? ReadWithdrawal(JsonElement state) => state.TryGetProperty(WithdrawalMember, out var value)
        ? OperationJson.TryRead(value.GetRawText(), OperationJson.Default.Withdrawal)
        : null;

    private static RegistryLayout? ReadLayout(JsonElement lease)
    {
        if (!lease.TryGetProperty(NativeMember, out var native))
        {
            return RegistryLayout.Original;
        }

        return native.ValueKind == JsonValueKind.True ? RegistryLayout.Native : null;
    }

    private static ImmutableArray<string>? ReadNames(JsonElement root, string member) =>
        root.TryGetProperty(member, out var names) ? [.. names.EnumerateArray().Select(name => name.GetString() ?? "")] : null;

    private static ImmutableSortedDictionary<string, string> ReadPairs(JsonElement root, string name) =>
        root.TryGetProperty(name, out var pairs) && pairs.ValueKind == JsonValueKind.Object
            ? pairs.EnumerateObject().ToImmutableSortedDictionary(pair => pair.Name, pair => pair.Value.GetString() ?? "", StringComparer.Ordinal)
            : JobVersion.NoExceptions;

    private static string? Text(JsonElement root, string name) =>
        root.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;

    private static string Write(Action<Utf8JsonWriter> writeMembers) =>
        Encoding.UTF8.GetString(JsonWriting.CollectObject(writeMembers, _options));

    private static T? Read<T>(string text, Func<JsonElement, T?> read)
    {
        try
        {
            using var document = JsonDocument.Parse(text);
            return document.RootElement.ValueKind == JsonValueKind.Object ? read(document.RootElement) : default;
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException or FormatException or KeyNotFoundException)
        {
            return default;
        }
    }
}
