using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Quadlets;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Images;

/// <summary>
/// Removes fleet's old images and networks, and never a volume. It also brings back what <c>docker system prune</c> has taken from a
/// unit that did not run at that moment, such as the service of a timer.
/// </summary>
internal sealed partial class EngineCare(MachineImages images, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(30);

    // The failures of the present pass.
    private HashSet<string> _failures = [];

    public async Task RunAsync(CancellationToken cancel)
    {
        while (true)
        {
            await Task.Delay(_period, time, cancel);
            var logged = _failures;
            _failures = [];
            if (!images.Uses.IsEmpty && images.Engine.Find() is { } client)
            {
                await TryAsync(PassAsync(client, cancel));
            }

            foreach (string failure in _failures.Except(logged))
            {
                LogFailure(log, failure);
            }
        }
    }

    [LoggerMessage(104, LogLevel.Warning, "The care of images and networks will be tried again: {Reason}")]
    private static partial void LogFailure(ILogger log, string reason);

    private async Task PassAsync(EngineClient client, CancellationToken cancel)
    {
        string[] present = await RemoveSurplusAsync(client, cancel);
        foreach (var unit in images.Uses.Provided.Where(unit => EngineUses.NamesOf(unit).Except(present).Any()))
        {
            await TryAsync(images.ProvideAsync(unit, cancel));
        }
    }

    /// <summary>Returns what fleet had in the engine. No removal is forced, so the engine keeps what any container uses.</summary>
    private async Task<string[]> RemoveSurplusAsync(EngineClient client, CancellationToken cancel)
    {
        using var turn = await images.Uses.Changes.TakeAsync(cancel);
        string[] all = await client.RunAsync(["images", "--format={{.Repository}}:{{.Tag}}"], cancel);
        string[] tags = Array.FindAll(all, tag => tag.StartsWith(PinnedImage.OwnPrefix, StringComparison.Ordinal));
        string[] networks =
            await client.RunAsync(["network", "ls", $"--filter=label={MachineImages.OwnLabel}", "--format={{.Name}}"], cancel);
        var (oldTags, oldNetworks) = images.Uses.FindSurplus(tags, networks);
        foreach (string tag in oldTags)
        {
            await TryAsync(client.RunAsync(["rmi", tag], cancel));
        }

        foreach (string network in oldNetworks)
        {
            await TryAsync(client.RunAsync(["network", "rm", network], cancel));
        }

        return [.. tags, .. networks];
    }

    private async Task TryAsync(Task step)
    {
        try
        {
            await step;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            _failures.Add(failure.Message);
        }
    }
}
