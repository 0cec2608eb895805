using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.Simulation.SimulatedDownloads;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

/// <summary>The files of an application: a store with data, its migration and backup, a worker, and two web instances.</summary>
/// <param name="Number">Stands in each command, so a program shows which migration it needs.</param>
internal sealed record Release(int Number, string Migration = "migrate", string Web = "good", string Archive = "web")
{
    /// <summary>A rule that moves the worker. Empty: it runs anywhere.</summary>
    public string WorkerPlace { get; init; } = "";

    public static string NumberOf(SimulatedUnit unit) => unit.Values("ExecStart").Single().Split(' ')[1];

    public Release Corrected() => new(Number, Migration == "migrate" ? Migration : "mended");

    public Dictionary<string, string> Files()
    {
        const string AfterStore = "\n[Unit]\nAfter=store.service\n";
        string web = Text($"{Web} {Number}", $"Check=http://:80/%i\nCredential=key\n{Line($"{Archive}{Number}")}");
        return new()
        {
            ["store.service"] = Text("slow 0", "Sticky=true"),
            ["migrate.service"] = Text($"{Migration} {Number}", $"Once=true\n{Line($"migrate{Number}")}", AfterStore),
            ["worker.service"] = Text($"worker {Number}", $"{WorkerPlace}{Line($"worker{Number}")}", AfterStore),
            ["web@.service"] = web,
            ["web@1.service"] = web,
            ["web@2.service"] = web,
            ["backup.service"] = Text("batch 0", "Credential=key"),
            ["backup.timer"] = "[Timer]\nOnCalendar=*:*:00\n\n[X-Fleet]\nOnce=true\n",
        };
    }
}
