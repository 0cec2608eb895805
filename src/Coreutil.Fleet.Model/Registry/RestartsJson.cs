using System.Text.Json;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// The number of automatic restarts of a unit, in the registry and in the API. It is an additional member in upstream fleet's object, and upstream readers
/// ignore it. A unit without restarts has no such member, so its state is identical to upstream's.
/// </summary>
public static class RestartsJson
{
    private const string Member = "x-restarts";

    public static void Write(Utf8JsonWriter json, int restarts)
    {
        if (restarts > 0)
        {
            json.WriteNumber(Member, restarts);
        }
    }

    public static int Read(JsonElement state) => state.TryGetProperty(Member, out var restarts) && restarts.ValueKind == JsonValueKind.Number && restarts.TryGetInt32(out int count) ? count : 0;
}
