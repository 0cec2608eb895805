namespace Coreutil.Fleet.Containers;

/// <summary>The programs that run containers. Messages show these names.</summary>
public enum ContainerEngine
{
    Docker,
    Podman,
}

/// <summary>The container that a unit runs. A machine can have both engines, and each has its own names.</summary>
public sealed record ContainerReference(ContainerEngine Engine, string Name);
