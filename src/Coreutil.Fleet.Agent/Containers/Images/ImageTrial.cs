using System.Formats.Tar;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>What a machine has found out about the image of a unit, and about its engine.</summary>
public sealed record ProvidedImage
{
    /// <summary>The directories that the image declares for its data.</summary>
    public string[] Volumes { get; init; } = [];

    /// <summary>The engine would write the container's output to a file without a bound.</summary>
    public bool HasEndlessLog { get; init; }

    /// <summary>Known only for a unit on Docker whose health check is a list.</summary>
    public bool LacksShell { get; init; }

    /// <summary>The image's directories that the mounts of <c>ReadOnly=</c> would hide on Docker, as values of <c>--tmpfs</c>.</summary>
    public string[] HiddenDirectories { get; init; } = [];
}

/// <summary>The questions that only some units have, because each takes further calls of the engine.</summary>
internal sealed record TrialQuestions(bool HasListCheck, bool IsReadOnly);

/// <summary>
/// Creates a container in Docker that never runs. Only a container shows the engine's options for the log. It also proves that the image
/// is unpacked, because with containerd's store <c>docker load</c> succeeds and keeps the tag although the disk was full.
/// </summary>
internal sealed class ImageTrial(EngineClient client, string machineId)
{
    private const int MostDirectories = 50;
    private const string LogFormat = """{{.HostConfig.LogConfig.Type}} {{index .HostConfig.LogConfig.Config "max-size"}}""";

    private readonly string _name = $"fleet-trial-{Guid.NewGuid():N}";

    /// <exception cref="EngineException">The engine cannot make a container of the image.</exception>
    public async Task<ProvidedImage> RunAsync(PinnedImage image, ImageFacts facts, TrialQuestions questions, CancellationToken cancel)
    {
        await CreateAsync(image, facts);
        try
        {
            string[] log = await client.RunAsync(["container", "inspect", $"--format={LogFormat}", _name], cancel);
            return new()
            {
                HasEndlessLog = string.Concat(log).Trim() is "json-file" or "json-file <no value>",
                LacksShell = questions.HasListCheck && await ListAsync("/bin/sh", cancel) is [],
                HiddenDirectories = questions.IsReadOnly ? await FindHiddenAsync(cancel) : [],
            };
        }
        finally
        {
            await client.RunAsync(["rm", "--volumes", _name], CancellationToken.None);
        }
    }

    private async Task<string[]> FindHiddenAsync(CancellationToken cancel)
    {
        var mounts = new List<string>();
        foreach (string top in DockerArguments.TemporaryDirectories)
        {
            var below = (await ListAsync(top, cancel)).Skip(1).Where(entry => entry.EntryType == TarEntryType.Directory);
            foreach (var entry in below.Where(entry => !entry.Name.AsSpan().ContainsAny(":%$")).Take(MostDirectories))
            {
                string path = Path.Join(Path.GetDirectoryName(top), entry.Name.TrimEnd('/'));
                mounts.Add($"{path}:exec,uid={entry.Uid},gid={entry.Gid},mode={Convert.ToString((int)entry.Mode, toBase: 8)}");
            }
        }

        return [.. mounts];
    }

    /// <summary>Returns a path of the image and all below it, or nothing if it is missing.</summary>
    private async Task<List<TarEntry>> ListAsync(string path, CancellationToken cancel)
    {
        var entries = new List<TarEntry>();
        try
        {
            string[] copy = ["cp", $"{_name}:{path}", "-"];
            await client.ReadAsync(copy, (output, stop) => ReadAsync(output.BaseStream, stop), cancel);
            return entries;
        }
        catch (EngineException failure) when (failure.Message.Contains(path, StringComparison.Ordinal))
        {
            // The versions of Docker have different words for a missing path, but all name it.
            return [];
        }

        async Task ReadAsync(Stream archive, CancellationToken stop)
        {
            await using var reader = new TarReader(archive, leaveOpen: true);
            while (await reader.GetNextEntryAsync(copyData: false, stop) is { } entry)
            {
                entries.Add(entry);
            }
        }
    }

    /// <summary>With the label, <see cref="EngineCare"/> removes what a crash leaves. A tmpfs saves the copy into a new volume.</summary>
    private async Task CreateAsync(PinnedImage image, ImageFacts facts)
    {
        var mounts = facts.Volumes.Where(path => path.StartsWith('/') && !path.Contains(':')).Select(path => $"--tmpfs={path}");
        string[] flags = [$"--name={_name}", $"--label={EngineCare.LabelOf(machineId)}", "--pull=never", "--network=none", .. mounts];
        try
        {
            await client.ForTransfer().RunAsync(["create", .. flags, image.OwnTag, "unused"], CancellationToken.None);
        }
        catch (EngineException failure)
        {
            throw new EngineException($"cannot unpack {image.Name}: {failure.Message}. Check the engine and its disk", failure);
        }
    }
}
