using Coreutil.Cluster.Setup;

namespace Coreutil.Tests.Cluster.Setup;

/// <summary>A machine in a directory. Its services are enabled, and have the process 7.</summary>
internal sealed class FakeSystemd(string root)
{
    public const string OwnUnit = "ExecStart=/usr/bin/coreutil applet";

    /// <summary>Other units are inactive. A stop ends only a unit that is "active".</summary>
    public Dictionary<string, string> States { get; } = [];

    public List<string> Stopped { get; } = [];

    public SystemdHost Host => new(root, (arguments, _) => Task.FromResult(Answer(arguments)), (units, _) => StopAsync(units));

    public void Write(string path, string text = "")
    {
        Directory.CreateDirectory(Path.GetDirectoryName(root + path)!);
        File.WriteAllText(root + path, text);
    }

    public bool Has(string path) => Path.Exists(root + path);

    private string StateOf(string unit) => States.GetValueOrDefault(unit, "inactive");

    private string[] Answer(string[] arguments) => arguments is ["is-active", "--", .. var units]
        ? [.. units.Select(StateOf).Where(state => state.Length > 0)]
        : ["MainPID=7", $"ActiveState={StateOf(arguments[^1])}", "UnitFileState=enabled"];

    private Task StopAsync(string[] units)
    {
        Stopped.AddRange(units);
        foreach (string unit in units.Where(unit => StateOf(unit) == "active"))
        {
            States.Remove(unit);
        }

        return Task.CompletedTask;
    }
}
