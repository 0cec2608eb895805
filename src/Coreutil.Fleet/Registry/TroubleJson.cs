using System.Text.Json;

namespace Coreutil.Fleet.Registry;

/// <summary>The member for <see cref="PublishedState.Trouble"/>, in the registry and in the API. A state without one lacks it.</summary>
internal static class TroubleJson
{
    private const string Member = "x-trouble";

    public static void Write(Utf8JsonWriter json, string? trouble)
    {
        if (trouble is not null)
        {
            json.WriteString(Member, trouble);
        }
    }

    public static string? Read(JsonElement state) => state.TryGetProperty(Member, out var trouble) ? trouble.ToString() : null;
}
