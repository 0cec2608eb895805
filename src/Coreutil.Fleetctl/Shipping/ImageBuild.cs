using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Builds an image with the engine beside fleetctl, and shows that engine's output.</summary>
internal sealed class ImageBuild(BuildFile file, EngineClient client, IFilesApi? cluster, AppletContext context)
{
    /// <summary>The folder in which <c>import</c> leaves the values of secrets.</summary>
    public const string SecretsFolder = "fleet-secrets";

    /// <summary>Docker uses BuildKit unasked from this version on. Compose always does.</summary>
    private const int FirstWithBuildKit = 23;

    private readonly HashSet<string> _builtIds = new(StringComparer.Ordinal);

    /// <summary>Finds the engine, and judges the build. Nobody knows beforehand whether it gives a new image.</summary>
    /// <exception cref="FleetApiException">The image would get a private file, or an argument that is not meant.</exception>
    /// <exception cref="IOException">There is no engine, or the image would get the secrets of an import.</exception>
    public static async Task<ImageBuild> CheckAsync(
        BuildFile file, EngineClient[] engines, IFilesApi? cluster, AppletContext context, CancellationToken cancel)
    {
        var client = await FindEngineAsync(engines, context, cancel);
        var sent = new BuildContext(file, client.Engine);
        sent.RefuseImportedSecrets();
        Harm?[] harms =
        [
            sent.FindPrivateFiles(cancel),
            .. file.Variables.Where(name => !context.Environment.ContainsKey(name)).Select(name => new Harm(
                $"{file.Name} would be built without {name}: export that variable, which may be empty, or remove BuildArg={name}")),
            .. file.ArgumentsWithVariables.Select(name => new Harm($"{file.Name}: the variable in BuildArg={name}=… stays text: "
                + $"write only BuildArg={name} and export {name}, or use @NAME@ with --set. $$ is the sign itself")),
        ];
        Harm.RefuseAny(harms.OfType<Harm>());
        return new(file, client, cluster, context);
    }

    /// <param name="architecture">Null if the machines are unknown.</param>
    /// <exception cref="IOException">The build has failed.</exception>
    public async Task<SavedImage> RunAsync(ImageName name, string? architecture, CancellationToken cancel)
    {
        string[] former = await ListAsync($"--filter=reference={file.Tags[0]}", cancel);

        // The image gets a second tag, because another pipeline may move the file's tag before the image is saved.
        string own = $"localhost/fleet-build:{Guid.NewGuid():N}";
        string[] platform = architecture is null ? [] : [$"--platform=linux/{architecture}"];
        string[] arguments = ["build", .. platform, $"--tag={own}", .. file.FlagsFor(client.Engine), file.Context];
        var builder = client.ForTransfer() with { Directory = file.Directory, Log = TextWriter.Synchronized(context.Error) };
        context.Error.WriteLine($"Building {file.Name} with {client.Engine}");
        await builder.ReadAsync(arguments, builder.RelayAsync, cancel);
        try
        {
            var facts = await ImageFacts.ReadAsync(client, own, cancel)
                ?? throw new IOException($"the builder has not given the image to {client.Engine}: add PodmanArgs=--load");
            _builtIds.Add(facts.Id);
            return await new LocalImage(name, client, facts).SaveAsync(architecture ?? facts.Architecture, cluster, context, cancel);
        }
        finally
        {
            await client.RunAsync(["rmi", "--no-prune", own], CancellationToken.None).EndAsync();
            await RemoveIfUntaggedAsync(former, cancel).EndAsync();
        }
    }

    /// <summary>Removes the file's tags from the built image, so that <c>--no-build</c> cannot ship it. Others keep theirs.</summary>
    public async Task UntagAsync(CancellationToken cancel)
    {
        foreach (string tag in file.Tags)
        {
            try
            {
                if (await ImageFacts.ReadAsync(client, tag, cancel) is { } facts && _builtIds.Contains(facts.Id))
                {
                    await client.RunAsync(["rmi", "--no-prune", tag], cancel);
                }
            }
            catch (EngineException failure)
            {
                context.Error.Note($"{tag} may still be the image of this command, so build again before --no-build: {failure.Message}");
            }
        }
    }

    private Task<string[]> ListAsync(string filter, CancellationToken cancel) =>
        client.RunAsync(["images", "--quiet", "--no-trunc", filter], cancel);

    /// <summary>Each build would otherwise leave the image from which it has taken the tag. The engine keeps one that is in use.</summary>
    private async Task RemoveIfUntaggedAsync(string[] ids, CancellationToken cancel)
    {
        foreach (string id in ids.Length == 0 ? [] : ids.Intersect(await ListAsync("--filter=dangling=true", cancel)))
        {
            await client.RunAsync(["rmi", id], cancel);
        }
    }

    private static async Task<EngineClient> FindEngineAsync(EngineClient[] engines, AppletContext context, CancellationToken cancel)
    {
        var reasons = new List<string>();
        foreach (var client in engines.Select(one => one.Locate()).OfType<EngineClient>())
        {
            try
            {
                string version = string.Concat(await client.RunAsync(["version", "--format={{.Client.Version}}"], cancel));
                return client.Engine == ContainerEngine.Docker ? client with { Environment = ChooseVariables(version, context) } : client;
            }
            catch (EngineException failure)
            {
                reasons.Add(failure.Message);
            }
        }

        throw new IOException(string.Join("; ", reasons.DefaultIfEmpty("this computer has neither docker nor podman: install one")));
    }

    /// <summary>
    /// In containerd's store, BuildKit's attestation would give each build another ID, so an unchanged image would be exported again. The
    /// upload has never had the attestation. The user's own values prevail.
    /// </summary>
    private static Dictionary<string, string> ChooseVariables(string dockerVersion, AppletContext context)
    {
        bool isOld = int.TryParse(dockerVersion.Split('.')[0], out int major) && major < FirstWithBuildKit;
        string[] switches = isOld ? ["DOCKER_BUILDKIT"] : ["BUILDX_NO_DEFAULT_ATTESTATIONS"];
        return switches.ToDictionary(name => name, name => context.Variable(name) ?? "1");
    }
}
