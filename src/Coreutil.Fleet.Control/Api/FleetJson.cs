using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api;

/// <summary>The JSON of fleet's v1 API. The members have upstream fleet's order. Empty members are left out, and there is no newline at the end.</summary>
public static class FleetJson
{
    private static readonly JsonWriterOptions _options = new() { Encoder = GoJsonEncoder.Instance };

    public const string CodeMember = "x-code";
    public const string BlockerMember = "x-blocker";

    /// <param name="code">Null for an error that upstream fleet has too, whose body stays exact.</param>
    public static byte[] Error(int status, string message, string? code = null, Blocker? blocker = null) => Write(json =>
    {
        json.WriteStartObject("error");
        json.WriteNumber("code", status);
        json.WriteString("message", message);
        json.WriteIfPresent(CodeMember, code);
        if (blocker is not null)
        {
            json.WritePropertyName(BlockerMember);
            JsonSerializer.Serialize(json, blocker, OperationsApiJson.Default.Blocker);
        }

        json.WriteEndObject();
    });

    public static byte[] Page<T>(string member, IReadOnlyCollection<T> items, string? nextPageToken, Action<Utf8JsonWriter, T> writeItem) => Write(json =>
    {
        if (items.Count > 0)
        {
            json.WriteArray(member, items, item => writeItem(json, item));
        }

        json.WriteIfPresent("nextPageToken", nextPageToken);
    });

    public static byte[] One<T>(T item, Action<Utf8JsonWriter, T> writeItem) =>
        JsonWriting.Collect(json => writeItem(json, item), _options).ToArray();

    public static void WriteMachine(Utf8JsonWriter json, MachineState machine)
    {
        json.WriteStartObject();
        json.WriteIfNotEmpty("id", machine.Id);
        if (!machine.Metadata.IsEmpty)
        {
            json.WritePairs("metadata", machine.Metadata);
        }

        json.WriteIfNotEmpty("primaryIP", machine.PublicIp);
        json.WriteIfNotEmpty("x-name", machine.HostName);
        json.WriteEndObject();
    }

    public static void WriteUnit(Utf8JsonWriter json, Job job, string? currentState)
    {
        json.WriteStartObject();
        json.WriteIfNotEmpty("currentState", currentState);
        json.WriteString("desiredState", job.TargetState.ToWireName());
        json.WriteIfNotEmpty("machineID", job.TargetMachine);
        json.WriteString("name", job.Name);
        var options = UnitText.Read(job.Unit.Text);
        if (!options.IsEmpty)
        {
            WriteOptions(json, options);
        }

        json.WriteEndObject();
    }

    private static void WriteOptions(Utf8JsonWriter json, ImmutableArray<UnitOption> options)
    {
        json.WriteObjects("options", options, option =>
        {
            json.WriteIfNotEmpty("name", option.Name);
            json.WriteIfNotEmpty("section", option.Section);
            json.WriteIfNotEmpty("value", option.Value);
        });
    }

    public static void WriteState(Utf8JsonWriter json, PublishedState state)
    {
        json.WriteStartObject();
        json.WriteIfNotEmpty("hash", state.UnitHash);
        json.WriteIfNotEmpty("machineID", state.MachineId);
        json.WriteIfNotEmpty("name", state.UnitName);
        json.WriteIfNotEmpty("systemdActiveState", state.State.ActiveState);
        json.WriteIfNotEmpty("systemdLoadState", state.State.LoadState);
        json.WriteIfNotEmpty("systemdSubState", state.State.SubState);
        RestartsJson.Write(json, state.State.Restarts);
        TroubleJson.Write(json, state);
        ContainerJson.Write(json, state.Container);
        json.WriteEndObject();
    }

    /// <summary>Writes the body of a PUT. Without options, the request changes only the desired state.</summary>
    public static byte[] UnitRequest(string name, string desiredState, ImmutableArray<UnitOption>? options) => Write(json =>
    {
        json.WriteString("desiredState", desiredState);
        json.WriteString("name", name);
        if (options is { } list)
        {
            WriteOptions(json, list);
        }
    });

    public static void WriteReport(Utf8JsonWriter json, PlacementReport report)
    {
        json.WriteStartObject();
        json.WriteString("name", report.UnitName);
        json.WriteIfNotEmpty("machineID", report.MachineId);
        json.WriteString("summary", report.Summary);
        json.WriteIfNotEmpty("failure", report.Failure);
        json.WriteIfNotEmpty("stop", report.Stop);
        json.WriteStrings("dependents", report.Dependents);
        json.WriteObjects("machines", report.Machines, machine =>
        {
            json.WriteString("id", machine.MachineId);
            json.WriteIfNotEmpty("obstacle", machine.Obstacle);
            json.WriteNumber("units", machine.Units);
            if (machine.Use is { } use)
            {
                json.WritePropertyName("use");
                JsonSerializer.Serialize(json, use, OperationsApiJson.Default.MachineUse);
            }
        });
        json.WriteEndObject();
    }

    public static PlacementReport ReadReport(JsonElement root) => new(
        Text(root, "name") ?? "",
        Text(root, "machineID"),
        Text(root, "summary") ?? "",
        [.. root.GetProperty("machines").EnumerateArray().Select(machine => new MachineVerdict(
            Text(machine, "id") ?? "", Text(machine, "obstacle"), machine.GetProperty("units").GetInt32(), Member(machine, "use")?.Deserialize(OperationsApiJson.Default.MachineUse)))])
    {
        Failure = Text(root, "failure"),
        Stop = Text(root, "stop"),
        Dependents = Member(root, "dependents") is { } units ? [.. units.EnumerateArray().Select(unit => unit.GetString() ?? "")] : [],
    };

    public static void WriteAbsences(Utf8JsonWriter json, AbsenceReport report)
    {
        json.WriteStartObject();
        WriteAbsent(json, "machines", report.Machines);
        json.WriteObjects("units", report.Units, unit =>
        {
            json.WriteString("name", unit.Name);
            json.WriteString("reason", unit.Reason);
        });
        if (!report.Drained.IsEmpty)
        {
            json.WritePropertyName("drained");
            JsonSerializer.Serialize(json, report.Drained, OperationsApiJson.Default.ImmutableArrayString);
        }

        if (!report.Away.IsEmpty)
        {
            WriteAbsent(json, "away", report.Away);
        }

        json.WriteEndObject();
    }

    public static AbsenceReport ReadAbsences(JsonElement root) => new(
        [.. Items(root, "machines").Select(ReadAbsent)],
        [.. Items(root, "units").Select(unit => new WaitingUnit(Text(unit, "name") ?? "", Text(unit, "reason") ?? ""))])
    {
        Drained = Member(root, "drained")?.Deserialize(OperationsApiJson.Default.ImmutableArrayString) ?? [],
        Away = [.. Items(root, "away").Select(ReadAbsent)],
    };

    private static void WriteAbsent(Utf8JsonWriter json, string member, ImmutableArray<LostMachine> machines)
    {
        json.WriteObjects(member, machines, machine =>
        {
            json.WriteString("id", machine.Id);
            json.WriteIfNotEmpty("primaryIP", machine.PrimaryIp);
            json.WriteIfNotEmpty("name", machine.Name);
            if (machine.LastSeen is { } time)
            {
                json.WriteString("lastSeen", time);
            }
        });
    }

    private static LostMachine ReadAbsent(JsonElement machine) => new(
        Text(machine, "id") ?? "",
        Text(machine, "primaryIP"),
        Member(machine, "lastSeen")?.GetDateTimeOffset(),
        ForeignName.Clean(Text(machine, "name")));

    private static JsonElement[] Items(JsonElement root, string name) =>
        Member(root, name) is { ValueKind: JsonValueKind.Array } array ? [.. array.EnumerateArray()] : [];

    /// <exception cref="JsonException">The body is not a unit.</exception>
    public static UnitBody ReadUnit(JsonElement root)
    {
        var options = ImmutableArray.CreateBuilder<UnitOption>();
        if (Member(root, "options") is { ValueKind: JsonValueKind.Array } array)
        {
            foreach (var option in array.EnumerateArray())
            {
                options.Add(new(Text(option, "section") ?? "", Text(option, "name") ?? "", Text(option, "value") ?? ""));
            }
        }

        return new(Text(root, "name"), Text(root, "desiredState"), options.ToImmutable());
    }

    /// <summary>Finds a member regardless of its case, as Go's decoder does. Some clients rely on it ("Value").</summary>
    public static JsonElement? Member(JsonElement element, string name)
    {
        if (element.ValueKind != JsonValueKind.Object)
        {
            throw new JsonException($"json: cannot unmarshal {Kind(element)} into Go value");
        }

        foreach (var member in element.EnumerateObject())
        {
            if (string.Equals(member.Name, name, StringComparison.OrdinalIgnoreCase))
            {
                return member.Value;
            }
        }

        return null;
    }

    public static string? Text(JsonElement element, string name) => Member(element, name) switch
    {
        null or { ValueKind: JsonValueKind.Null } => null,
        { ValueKind: JsonValueKind.String } value => value.GetString() is { Length: > 0 } text ? text : null,
        { } other => throw new JsonException($"json: cannot unmarshal {Kind(other)} into Go struct field .{name} of type string"),
    };

    private static string Kind(JsonElement element) => element.ValueKind switch
    {
        JsonValueKind.True or JsonValueKind.False => "bool",
        var kind => kind.ToString().ToLowerInvariant(),
    };

    private static byte[] Write(Action<Utf8JsonWriter> writeFields) => JsonWriting.CollectObject(writeFields, _options).ToArray();
}

/// <summary>The body of a request that creates or changes a unit. Members that the client left out are null.</summary>
public sealed record UnitBody(string? Name, string? DesiredState, ImmutableArray<UnitOption> Options);
