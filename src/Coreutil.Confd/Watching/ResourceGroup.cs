using System.Collections.Immutable;
using System.Threading.Channels;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Core.Tasks;

namespace Coreutil.Confd.Watching;

/// <summary>
/// Resources with the same reload_cmd, which are processed together. Changed resources are collected for the next run. A change during a run triggers another
/// run, so none is lost.
/// </summary>
internal sealed class ResourceGroup(ImmutableArray<ResourceFile> resources, TimeProvider time)
{
    private readonly Channel<bool> _notices = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly HashSet<ResourceFile> _changed = new(ReferenceEqualityComparer.Instance);
    private readonly Lock _gate = new();

    public ImmutableArray<ResourceFile> Resources => resources;

    /// <summary>The longest wait times of the resources. Null if no resource sets them.</summary>
    public WaitTimes? Wait { get; } = resources.Select(resource => resource.Wait).Aggregate((WaitTimes?)null, WaitTimes.Longer);

    /// <summary>Groups resources by their reload_cmd. A resource without a reload_cmd has its own group.</summary>
    public static ImmutableArray<ResourceGroup> Create(IEnumerable<ResourceFile> resources, TimeProvider time) =>
    [
        .. resources
            .GroupBy(resource => resource.ReloadCommand.Length > 0 ? resource.ReloadCommand : "\0" + resource.Path, StringComparer.Ordinal)
            .Select(group => new ResourceGroup([.. group], time)),
    ];

    public void Tell(IEnumerable<ResourceFile> concerned)
    {
        lock (_gate)
        {
            _changed.UnionWith(concerned);
        }

        _notices.Writer.TryWrite(true);
    }

    /// <summary>Returns true if there is a change before the time is over.</summary>
    public async Task<bool> WaitAsync(TimeSpan limit, CancellationToken cancel) =>
        await _notices.Reader.ReadWithinAsync(limit, time, cancel) is not null;

    /// <summary>Returns the changed resources and the given ones, in order of their paths. Later changes belong to the next run.</summary>
    public ImmutableArray<ResourceFile> Take(IEnumerable<ResourceFile> also)
    {
        lock (_gate)
        {
            _changed.UnionWith(also);
            ImmutableArray<ResourceFile> taken = [.. resources.Where(_changed.Contains)];
            _changed.Clear();
            return taken;
        }
    }
}
