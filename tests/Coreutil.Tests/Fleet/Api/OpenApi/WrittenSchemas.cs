using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Releases;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.OpenApi;

/// <summary>Derives the schemas of the bodies that fleetd writes field by field from samples in which every field is present.</summary>
internal static class WrittenSchemas
{
    /// <summary>The inner objects whose sample does not tell their schema, by their paths.</summary>
    private static readonly Dictionary<string, JsonObject> _inner = new()
    {
        ["Discovery.resources"] = Schema.MapOf(Schema.Of("object")),
        ["Discovery.schemas"] = Schema.MapOf(Schema.Of("object")),
        ["ErrorReply.error.x-blocker"] = Schema.Named("Blocker"),
        ["Machine.metadata"] = Schema.MapOf(Schema.Of("string")),
        ["MachinePage.machines"] = Schema.ListOf(Schema.Named("Machine")),
        ["Placement.machines.use"] = Schema.Named("MachineUse"),
        ["StatePage.states"] = Schema.ListOf(Schema.Named("State")),
        ["UnitPage.units"] = Schema.ListOf(Schema.Named("Unit")),
    };

    /// <summary>The fields that are never left out, by the path of their object.</summary>
    private static readonly Dictionary<string, string[]> _required = new()
    {
        ["Absences"] = ["machines", "units"],
        ["Absences.away"] = ["id"],
        ["Absences.machines"] = ["id"],
        ["Absences.units"] = ["name", "reason"],
        ["Departure"] = ["machineID", "hadTrouble"],
        ["ErrorReply"] = ["error"],
        ["ErrorReply.error"] = ["code", "message"],
        ["Machine"] = ["id"],
        ["MetadataChange"] = ["op", "path"],
        ["Placement"] = ["name", "summary", "dependents", "machines"],
        ["Placement.machines"] = ["id", "units"],
        ["State"] = ["name", "machineID"],
        ["State.x-container"] = ["name", "status", "restarts", "ports"],
        ["State.x-container.ports"] = ["hostIP", "hostPort", "containerPort", "protocol"],
    };

    public static async Task<Dictionary<string, JsonObject>> ListAsync()
    {
        var machine = new MachineState { Id = "m1", PublicIp = "10.0.0.1", HostName = "n1" }.WithDynamicMetadata([new("role", "web")]);
        var job = new Job { Name = "a.service", Unit = FakeMachine.Unit, TargetState = TargetState.Launched, TargetMachine = "m1" };
        var state = FilledValue.Of<PublishedState>();
        var samples = new Dictionary<string, byte[]>
        {
            ["Absences"] = FleetJson.One(FilledValue.Of<AbsenceReport>(), FleetJson.WriteAbsences),
            ["Departure"] = Encoding.UTF8.GetBytes(RegistryJson.WriteDeparture(FilledValue.Of<Departure>())),
            ["Discovery"] = await ReadDiscoveryAsync(),
            ["ErrorReply"] = FleetJson.Error(409, "message", "code", new("title", "resource")),
            ["Machine"] = FleetJson.One(machine, FleetJson.WriteMachine),
            ["MachinePage"] = FleetJson.Page("machines", [machine], "token", FleetJson.WriteMachine),
            ["MetadataChange"] = """{"op":"add","path":"/m1/metadata/role","value":"web"}"""u8.ToArray(),
            ["Placement"] = FleetJson.One(FilledValue.Of<PlacementReport>(), FleetJson.WriteReport),
            ["State"] = FleetJson.One(state, FleetJson.WriteState),
            ["StatePage"] = FleetJson.Page("states", [state], "token", FleetJson.WriteState),
            ["Unit"] = FleetJson.One(job, WriteUnit),
            ["UnitPage"] = FleetJson.Page("units", [job], "token", WriteUnit),
        };
        return samples.ToDictionary(sample => sample.Key, sample => SchemaOf(sample.Key, JsonElement.Parse(sample.Value)));

        static void WriteUnit(Utf8JsonWriter json, Job unit) => FleetJson.WriteUnit(json, unit, "launched");
    }

    private static async Task<byte[]> ReadDiscoveryAsync()
    {
        using var body = new MemoryStream();
        await DiscoveryDocument.AnswerAsync(new DefaultHttpContext { Request = { Method = "GET" }, Response = { Body = body } });
        return body.ToArray();
    }

    private static JsonObject SchemaOf(string path, JsonElement sample) => sample.ValueKind switch
    {
        _ when _inner.TryGetValue(path, out var known) => known.DeepClone().AsObject(),
        JsonValueKind.Object => ObjectOf(path, sample),
        JsonValueKind.Array => Schema.ListOf(SchemaOf(path, sample[0])),
        JsonValueKind.String => sample.TryGetDateTimeOffset(out _) ? Schema.Of("string", "date-time") : Schema.Of("string"),
        JsonValueKind.Number => Schema.Of("integer", "int64"),
        JsonValueKind.True or JsonValueKind.False => Schema.Of("boolean"),
        _ => throw new NotSupportedException($"the sample has no value for {path}"),
    };

    private static JsonObject ObjectOf(string path, JsonElement sample)
    {
        var fields = new JsonObject();
        foreach (var field in sample.EnumerateObject())
        {
            fields[field.Name] = Schema.AsField(SchemaOf($"{path}.{field.Name}", field.Value));
        }

        return Schema.WithFields(fields, _required.GetValueOrDefault(path, []));
    }
}
