using System.Collections.Immutable;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Containers;

/// <summary>Tracks the containers of this machine's units, each in its own engine. One engine can fail without the other.</summary>
public sealed class MachineContainers : IDisposable
{
    private readonly PodmanService _service;
    private readonly DockerContainers _docker;
    private readonly DockerContainers _podman;
    private readonly Uri _dockerEndpoint;

    public MachineContainers(Uri dockerEndpoint, TimeProvider time, ILogger log)
    {
        _dockerEndpoint = dockerEndpoint;
        _service = new("podman", time);
        _docker = new(EngineSocket.OfDocker(dockerEndpoint), time, log);
        _podman = new(new(ContainerEngine.Podman, PodmanService.Description, _service.ConnectAsync), time, log);
    }

    /// <summary>Follows exactly these containers from now on. Returns what is known of them at present.</summary>
    public ImmutableDictionary<ContainerReference, Container> Follow(IReadOnlyCollection<ContainerReference> containers)
    {
        var known = ImmutableDictionary.CreateBuilder<ContainerReference, Container>();
        foreach (var engine in Enum.GetValues<ContainerEngine>())
        {
            var names = containers.Where(container => container.Engine == engine).Select(container => container.Name);
            foreach (var (name, container) in Of(engine).Follow([.. names]))
            {
                known[new(engine, name)] = container;
            }
        }

        return known.ToImmutable();
    }

    /// <summary>Asks the engine about one container and returns a line for people, which begins with the engine's name.</summary>
    public async Task<string> DescribeAsync(ContainerReference container, CancellationToken cancel) =>
        $"{container.Engine}: {await Of(container.Engine).DescribeAsync(container.Name, cancel)}";

    /// <inheritdoc cref="DockerContainers.IsHungAsync"/>
    public async Task<bool> IsEngineHungAsync(CancellationToken cancel) =>
        await _docker.IsHungAsync(cancel) || await _podman.IsHungAsync(cancel);

    public Task RunAsync(CancellationToken cancel) => Task.WhenAll(_docker.RunAsync(cancel), _podman.RunAsync(cancel));

    public void Dispose()
    {
        _docker.Dispose();
        _podman.Dispose();
        _service.Dispose();
    }

    /// <inheritdoc cref="DockerContainers.FindRunningAsync"/>
    internal Task<RunningContainer?> FindRunningAsync(ContainerReference container, CancellationToken cancel) =>
        Of(container.Engine).FindRunningAsync(container.Name, cancel);

    /// <inheritdoc cref="DockerContainers.FindKnown"/>
    public Container? FindKnown(ContainerReference container) => Of(container.Engine).FindKnown(container.Name);

    /// <inheritdoc cref="DockerContainers.IsUnasked"/>
    internal bool IsUnasked(ContainerReference container) => Of(container.Engine).IsUnasked(container.Name);

    /// <summary>Returns the beginning of a command line for the engine's client.</summary>
    internal ImmutableArray<string> ClientOf(ContainerEngine engine) => EngineClient.Of(engine, _dockerEndpoint).Command;

    private DockerContainers Of(ContainerEngine engine) => engine == ContainerEngine.Podman ? _podman : _docker;
}
