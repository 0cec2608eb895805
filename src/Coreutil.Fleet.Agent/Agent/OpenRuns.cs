using System.Text;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.ServiceManager;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// The runs that this machine has claimed in this boot or that outlast their timer, and whose ends are not in the registry yet. Each is a
/// file, so that the next fleetd can record the end. A job has a second file, its permit: the unit manager skips a start without it, and
/// the run removes it.
/// </summary>
/// <param name="boot">The identifier of this boot. Null: ask the kernel.</param>
public sealed class OpenRuns(string directory, string? boot = null)
{
    private readonly string _boot = boot ?? BootIdentity.Read();

    public string PermitOf(string name) => $"{PathOf(name)}.permit";

    public bool HasPermit(string name) => File.Exists(PermitOf(name));

    /// <summary>Lets a job begin whose run has been added.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Permit(string name) => File.WriteAllBytes(PermitOf(name), []);

    public UnitRun? Find(string name)
    {
        string[] lines = File.Exists(PathOf(name)) ? File.ReadAllLines(PathOf(name)) : [];
        return lines is [var written, var json] && written == _boot ? OperationJson.TryRead(json, OperationJson.Default.UnitRun) : null;
    }

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Add(string name, UnitRun run)
    {
        Directory.CreateDirectory(directory);
        string json = JsonSerializer.Serialize(run, OperationJson.Default.UnitRun);
        AtomicFile.WriteForThisBoot(PathOf(name), Encoding.UTF8.GetBytes($"{_boot}\n{json}"));
    }

    public void Remove(string name)
    {
        if (Directory.Exists(directory))
        {
            File.Delete(PermitOf(name));
            File.Delete(PathOf(name));
        }
    }

    private string PathOf(string name) => Path.GetFullPath(Path.Combine(directory, name));
}
