using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;

namespace Coreutil.Supervisor.Migrations;

/// <summary>
/// Converts the files in <c>run/</c> that release 0.1.0 has written in this boot. Without this, its running units would count as those of
/// an earlier boot, and would start a second time. That release names a boot by the kernel's ID alone, and lists connections with their
/// descriptors.
/// </summary>
internal sealed class FirstRunFiles(UnitdOptions options, TimeProvider time, Action<string> log)
{
    private const double ClockTicksPerSecond = 100;

    private string RunDirectory => Path.Combine(options.StateDirectory, "run");

    private string BootFile => Path.Combine(RunDirectory, "booted");

    /// <summary>Replaces each file in one step, so a crash here loses nothing.</summary>
    public void Convert()
    {
        if (!IsOfThisBoot(BootFile) || File.ReadAllText(BootFile) != HostFacts.Boot)
        {
            return;
        }

        bool isAnyUp = false;
        foreach (string path in Directory.GetFiles(RunDirectory, "*.json"))
        {
            isAnyUp |= ConvertUnit(path);
        }

        // That release leaves the record behind when it stops all units. The enabled ones must then start again.
        if (isAnyUp)
        {
            new BootRecord(BootFile, options.Boot, log).Write(File.GetLastWriteTimeUtc(BootFile));
        }
    }

    private static void Write(string path, string boot, JsonNode unit)
    {
        var saved = new JsonObject { ["Boot"] = boot, ["Unit"] = unit.DeepClone() };
        AtomicFile.WriteForThisBoot(path, Encoding.UTF8.GetBytes(saved.ToJsonString()));
    }

    /// <summary>Returns true if the file is that of a unit that is up.</summary>
    private bool ConvertUnit(string path)
    {
        JsonNode? saved;
        try
        {
            saved = JsonNode.Parse(File.ReadAllBytes(path));
        }
        catch (JsonException)
        {
            // The supervisor reports the file when it reads it.
            return false;
        }

        if (saved?["Unit"] is not JsonObject unit)
        {
            return false;
        }

        string? boot = (string?)saved["Boot"];
        if (boot == HostFacts.Boot && IsOfThisBoot(path))
        {
            if (unit["Trigger"]?["Connections"] is JsonObject connections)
            {
                unit["Trigger"]!["Connections"] = new JsonArray([.. connections.Select(connection => JsonValue.Create(connection.Key))]);
            }

            boot = options.Boot;
            Write(path, boot, unit);
        }

        return boot == options.Boot && (string?)unit["Times"]?["ActiveState"] is not ("inactive" or "failed");
    }

    /// <summary>
    /// The kernel's ID stays the same when a container restarts. A file counts only if it is newer than the first process.
    /// </summary>
    private bool IsOfThisBoot(string path)
    {
        if (!File.Exists(path))
        {
            return false;
        }

        if (ProcessIdentity.TryRead(1) is not { } first || SmallFile.TryReadText("/proc/uptime") is not { } uptime)
        {
            return true;
        }

        double ageSeconds = double.Parse(uptime.Split(' ')[0], CultureInfo.InvariantCulture) - (first.StartTime / ClockTicksPerSecond);
        return File.GetLastWriteTimeUtc(path) >= time.GetUtcNow().AddSeconds(-ageSeconds);
    }
}
