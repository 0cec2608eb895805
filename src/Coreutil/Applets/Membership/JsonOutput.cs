using System.Text.Json;
using Coreutil.Cluster.Join;
using Coreutil.Etcd.Api;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Applets.Membership;

/// <summary>What the commands of setup and node print with <c>-o json</c>: one value on one line.</summary>
internal static class JsonOutput
{
    public static string OfObject(Action<Utf8JsonWriter> writeFields) => OutputOption.Format(json => json.WriteObject(writeFields));

    public static string OfList<T>(IEnumerable<T> items, Action<Utf8JsonWriter, T> writeFields) => OutputOption.Format(json =>
    {
        json.WriteStartArray();
        foreach (var item in items)
        {
            json.WriteStartObject();
            writeFields(json, item);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    });

    public static string OfInvitations(IEnumerable<string> commands, TimeProvider time) =>
        OfList(commands, (json, command) => WriteJoin(json, command, time.GetUtcNow() + Invitations.Validity));

    /// <param name="command">The line for the new machine, which begins with the token and ends with the value of --join.</param>
    public static void WriteJoin(Utf8JsonWriter json, string command, DateTimeOffset expiry)
    {
        string[] words = command.Split(' ');
        json.WriteString("token", words[0][(JoinToken.Variable.Length + 1)..]);
        json.WriteString("join", words[^1]);
        json.WriteString("command", command);
        json.WriteString("expires", Show(expiry));
    }

    public static string Show(DateTimeOffset time) => $"{time.UtcDateTime:s}Z";
}
