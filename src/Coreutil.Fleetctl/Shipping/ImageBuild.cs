using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Loading;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Builds an image with the engine beside fleetctl, and shows that engine's output.</summary>
internal sealed class ImageBuild(BuildFile file, IFilesApi? cluster, AppletContext context)
{
    /// <summary>The folder in which <c>import</c> leaves the values of secrets.</summary>
    public const string SecretsFolder = "fleet-secrets";

    /// <summary>Docker uses BuildKit unasked from this version on. Compose always does.</summary>
    private const int FirstWithBuildKit = 23;

    /// <param name="architecture">Null if the machines are unknown.</param>
    /// <exception cref="IOException">The build has failed.</exception>
    public async Task<SavedImage> RunAsync(ImageName name, string? architecture, EngineClient[] engines, CancellationToken cancel)
    {
        var client = await FindEngineAsync(engines, cancel);
        RefuseSecrets(client.Engine);
        var unset = file.Variables.Where(variable => context.Variable(variable) is null);
        await AdmissionCheck.WarnAsync(context, [.. unset.Select(one => $"{file.Name} is built without {one}: export that variable")]);

        // The image gets a second tag, because another pipeline may move the file's tag before the image is saved.
        string own = $"localhost/fleet-build:{Guid.NewGuid():N}";
        string[] platform = architecture is null ? [] : [$"--platform=linux/{architecture}"];
        string[] arguments = ["build", .. platform, $"--tag={own}", .. file.FlagsFor(client.Engine), file.Context];
        var builder = client.ForTransfer() with { Directory = file.Directory, Log = TextWriter.Synchronized(context.Error) };
        await context.Error.WriteLineAsync($"Building {file.Name} with {client.Engine}");
        await builder.ReadAsync(arguments, builder.RelayAsync, cancel);
        try
        {
            var facts = await ImageFacts.ReadAsync(client, own, cancel)
                ?? throw new IOException($"the builder has not given the image to {client.Engine}: add PodmanArgs=--load");
            return await new LocalImage(name, client, facts).SaveAsync(architecture ?? facts.Architecture, cluster, context, cancel);
        }
        finally
        {
            await client.RunAsync(["rmi", "--no-prune", own], CancellationToken.None).EndAsync();
        }
    }

    private async Task<EngineClient> FindEngineAsync(EngineClient[] engines, CancellationToken cancel)
    {
        var reasons = new List<string>();
        foreach (var client in engines.Select(one => one.Locate()).OfType<EngineClient>())
        {
            try
            {
                string version = string.Concat(await client.RunAsync(["version", "--format={{.Client.Version}}"], cancel));
                bool isOld = int.TryParse(version.Split('.')[0], out int major) && major < FirstWithBuildKit;
                var withBuildKit = new Dictionary<string, string> { ["DOCKER_BUILDKIT"] = context.Variable("DOCKER_BUILDKIT") ?? "1" };
                return isOld && client.Engine == ContainerEngine.Docker ? client with { Environment = withBuildKit } : client;
            }
            catch (EngineException failure)
            {
                reasons.Add(failure.Message);
            }
        }

        throw new IOException(string.Join("; ", reasons.DefaultIfEmpty("this computer has neither docker nor podman: install one")));
    }

    /// <summary><c>COPY .</c> would put the secrets into the image, which each user of the machines can read.</summary>
    private void RefuseSecrets(ContainerEngine engine)
    {
        string[] endings = engine == ContainerEngine.Podman ? [".containerignore", ".dockerignore"] : [".dockerignore"];
        string[] candidates = [.. endings.Select(one => file.Dockerfile + one), .. endings.Select(one => Path.Combine(file.Context, one))];
        string ignoreFile = Array.Find(candidates, File.Exists) ?? candidates[^1];
        var rules = IgnoreRule.ReadForBuild(ignoreFile, file.Context);
        var all = new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = FileAttributes.ReparsePoint };
        var folders = Directory.Exists(file.Context) ? new DirectoryInfo(file.Context).EnumerateDirectories(SecretsFolder, all) : [];
        if (folders.SelectMany(folder => folder.EnumerateFiles()).FirstOrDefault(IsSent) is { } secret)
        {
            throw new IOException($"the build could copy {secret} into the image: end {ignoreFile} with the line **/{SecretsFolder}");
        }

        bool IsSent(FileInfo one) => one.Name[0] != '.' && rules.LastOrDefault(rule => rule.Covers(one)) is not { IsException: false };
    }
}
