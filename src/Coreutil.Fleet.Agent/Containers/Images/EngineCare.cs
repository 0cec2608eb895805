using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>
/// Removes fleet's old images and networks, and the containers that a crash has left without a unit, but never a volume. It also brings
/// back what <c>docker system prune</c> has taken from a unit that did not run at that moment, such as the service of a timer.
/// </summary>
public sealed partial class EngineCare(MachineImages images, string machineId, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(30);

    // The failures of the present pass.
    private HashSet<string> _failures = [];

    /// <summary>Returns the IDs of running containers that have the name of a stopped unit's container.</summary>
    public Func<CancellationToken, Task<string[]>> ListLeftBehind { get; init; } = _ => Task.FromResult<string[]>([]);

    /// <summary>Marks the containers of one machine, because several nodes can share an engine.</summary>
    public static string LabelOf(string machineId) => $"fleet-machine={machineId}";

    /// <summary>Returns fleet's own tags in the engine.</summary>
    public static async Task<string[]> ListImagesAsync(EngineClient client, CancellationToken cancel) =>
        Array.FindAll(await client.RunAsync(["images", "--format={{.Repository}}:{{.Tag}}"], cancel), IsOwn);

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        while (true)
        {
            await Task.Delay(_period, time, cancel);
            using var pass = Progress.BeginPass();
            var logged = _failures;
            _failures = [];
            if (images.Uses.NeedsCare && images.Engine.WasUsed && images.Engine.Find() is { } client)
            {
                await TryAsync(PassAsync(client, cancel));
            }

            foreach (string failure in _failures.Except(logged))
            {
                LogFailure(log, failure);
            }
        }
    }

    internal async Task PassAsync(EngineClient client, CancellationToken cancel)
    {
        var present = await RemoveSurplusAsync(client, cancel);
        foreach (var unit in images.Uses.Provided.Where(unit => !present.Suffices(unit)))
        {
            await TryAsync(images.ProvideAsync(unit, cancel));
        }

        foreach (string id in await ListLeftBehind(cancel))
        {
            // Without the label, somebody else has taken the name.
            if (await client.RunAsync(["ps", "--quiet", $"--filter=id={id}", $"--filter=label={LabelOf(machineId)}"], cancel) is [_])
            {
                await client.RunAsync(["stop", id], cancel);
            }
        }
    }

    private static bool IsOwn(string image) => image.StartsWith(PinnedImage.OwnPrefix, StringComparison.Ordinal);

    [LoggerMessage(104, LogLevel.Warning, "The care of containers and images will be tried again: {Reason}")]
    private static partial void LogFailure(ILogger log, string reason);

    /// <summary>Returns what fleet had in the engine. No removal is forced, so the engine keeps what any container uses.</summary>
    private async Task<EngineContent> RemoveSurplusAsync(EngineClient client, CancellationToken cancel)
    {
        using var turn = await images.Uses.Changes.TakeAsync(cancel);
        var present = await ListAsync(client, cancel);
        var surplus = images.Uses.FindSurplus(present);
        await RunForAsync(surplus.Containers, "stop");
        await RunForAsync(surplus.Containers, "rm");
        await RunForAsync(surplus.Images, "rmi");
        await RunForAsync(surplus.Networks, "network", "rm");
        return present;

        Task RunForAsync(string[] names, params string[] command) =>
            names.Length == 0 ? Task.CompletedTask : TryAsync(client.RunAsync([.. command, .. names], cancel));
    }

    /// <summary>A container of <c>docker commit</c>'s image inherits the label, so its image must be fleet's too.</summary>
    private async Task<EngineContent> ListAsync(EngineClient client, CancellationToken cancel)
    {
        // Without --no-trunc, Docker shows only the ID of an uploaded image, because fleet's tag begins with that ID.
        string[] containers = await client.RunAsync(
            ["ps", "--all", "--no-trunc", $"--filter=label={LabelOf(machineId)}", "--format={{.Image}} {{.Names}}"], cancel);
        string[] tags = await ListImagesAsync(client, cancel);
        string[] networks =
            await client.RunAsync(["network", "ls", $"--filter=label={MachineImages.OwnLabel}", "--format={{.Name}}"], cancel);
        return new([.. containers.Where(IsOwn).SelectMany(NamesIn)], tags, networks);

        // Each --link of another container adds a name with a slash.
        static IEnumerable<string> NamesIn(string line) => line.Split(' ')[^1].Split(',').Where(name => !name.Contains('/'));
    }

    private Task<bool> TryAsync(Task step) => ExpectedFailure.TryAsync(step, reason => _failures.Add(reason));
}
