using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Machine;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Legacy;

/// <summary>
/// Answers <c>daemon-reexec</c> of release d8eabb7. Its unitd does not end, but executes the new program and passes its state in a memfd.
/// This process puts that state where a killed unitd leaves it, in files and with the guard, and kills itself. The guard then starts the
/// next unitd.
/// </summary>
internal static class LegacyHandover
{
    private const string Variable = "UNITD_HANDOVER";

    /// <summary>Returns only if this process has no such state.</summary>
    public static void EndIfHandedOver(LegacyState state)
    {
        if (!int.TryParse(Environment.GetEnvironmentVariable(Variable), NumberStyles.None, CultureInfo.InvariantCulture, out int memory))
        {
            return;
        }

        using var file = new FileStream(new SafeFileHandle(memory, ownsHandle: true), FileAccess.Read) { Position = 0 };
        var handover = JsonNode.Parse(file)!;
        var jobs = handover["Jobs"]!.AsArray().ToDictionary(job => (string)job!["Unit"]!);
        foreach (var unit in handover["Units"]!.AsArray().OfType<JsonObject>())
        {
            unit["Job"] = jobs.GetValueOrDefault((string)unit["Name"]!)?.DeepClone();
            // That unitd knew all its processes, so none of them is to be killed as unknown.
            unit["HasLeftOvers"] = true;
            state.Save(unit);
        }

        // The guard has the sockets of the units already.
        Keep(GuardLink.ListenerKey, "Listener");
        Keep(GuardLink.ClientKey, "Client");
        Keep(GuardLink.NotifyKey, "Notify");
        LibC.Kill(Environment.ProcessId, Signals.Kill);

        void Keep(string key, string member) =>
            LocalSockets.Send((int)handover["Guard"]!, Encoding.UTF8.GetBytes($"{GuardLink.Keep} {key}"), [(int)handover[member]!]);
    }
}
