namespace Coreutil.Fleet.Containers;

/// <param name="Id">The whole ID, which is also in the name of the container's cgroup.</param>
/// <param name="Pid">The first process, as the engine sees it.</param>
public sealed record RunningContainer(ContainerEngine Engine, string Id, int Pid);
