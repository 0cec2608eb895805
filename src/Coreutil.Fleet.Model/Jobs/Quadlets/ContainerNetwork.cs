namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>One line <c>Network=NAME[:OPTIONS]</c>.</summary>
public sealed record ContainerNetwork(string Name, string? Options)
{
    /// <summary>False for a mode of the engines. fleet creates the other networks.</summary>
    public bool IsNamed => Name is not ("host" or "none" or "bridge" or "default") && !IsModeOfPodman;

    internal bool NeedsPodman => Options is not null || IsModeOfPodman;

    private bool IsModeOfPodman => Name is "podman" or "private" or "pasta" or "slirp4netns" or "ns";

    public static ContainerNetwork Parse(string text) =>
        text.Split(':', 2) is [var name, var options] ? new(name, options) : new(text, Options: null);

    public override string ToString() => Options is null ? Name : $"{Name}:{Options}";

    internal string? FindError() => Name == "container" || Name.EndsWith(".container", StringComparison.Ordinal)
        ? "joins another container, but fleet has no pods: give both the same named network, or use Connect="
        : LocalName.FindError(Name);
}
