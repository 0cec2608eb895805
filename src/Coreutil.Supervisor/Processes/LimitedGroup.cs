using System.Collections.Immutable;

namespace Coreutil.Supervisor.Processes;

/// <summary>
/// Limits the processes of a unit with the controllers that the host has. With cgroup v2, the limits are in the unit's own group. With v1, each controller has
/// its own hierarchy, in which the unit gets one more group.
/// </summary>
/// <param name="directory">The unit's own group. Null if it has none.</param>
/// <param name="hierarchies">The directory with the hierarchies of v1.</param>
internal sealed class LimitedGroup(string? directory, string hierarchies = "/sys/fs/cgroup")
{
    /// <summary>
    /// Sets the limits. Returns the files through which a process joins the additional groups, and the settings for which the host has no controller.
    /// </summary>
    public (ImmutableArray<string> JoinFiles, ImmutableArray<string> Missing) Apply(GroupLimits limits)
    {
        var joined = ImmutableArray.CreateBuilder<string>();
        var missing = ImmutableArray.CreateBuilder<string>();
        foreach (var (setting, controller, unified, separate) in limits.Files)
        {
            if (TryLimitOwn(controller, unified))
            {
                continue;
            }

            if (TryLimitApart(controller, separate))
            {
                joined.Add(Path.Combine(GroupOf(controller)!, "cgroup.procs"));
            }
            else if (!(limits.HasDefaultTasks && setting == "TasksMax"))
            {
                missing.Add(setting);
            }
        }

        return (joined.ToImmutable(), missing.ToImmutable());
    }

    /// <summary>Removes the additional groups. A group with processes stays, and is used again at the next start.</summary>
    public void Remove(GroupLimits limits)
    {
        foreach (string group in limits.Files.Select(file => GroupOf(file.Controller)).Where(Directory.Exists).OfType<string>())
        {
            try
            {
                Directory.Delete(group);
            }
            catch (IOException)
            {
                // The group still has processes.
            }
        }
    }

    private bool TryLimitOwn(string controller, (string Name, string Text) limit)
    {
        if (directory is null)
        {
            return false;
        }

        if (!File.Exists(Path.Combine(directory, limit.Name)))
        {
            string parent = Path.GetDirectoryName(directory)!;
            string top = Path.GetDirectoryName(parent)!;
            if (!new TopGroup(top).CanPassOnControllers)
            {
                return false;
            }

            foreach (string above in (string[])[top, parent])
            {
                TryWrite(Path.Combine(above, "cgroup.subtree_control"), $"+{controller}");
            }
        }

        return TryWrite(Path.Combine(directory, limit.Name), limit.Text);
    }

    /// <summary>Returns the unit's group in the v1 hierarchy of a controller. Returns null if the unit has no cgroup.</summary>
    private string? GroupOf(string controller) =>
        directory?.StartsWith($"{hierarchies}/", StringComparison.Ordinal) != true ? null : Path.Combine(hierarchies, controller, Path.GetFileName(Path.GetDirectoryName(directory))!, Path.GetFileName(directory));

    private bool TryLimitApart(string controller, ImmutableArray<(string Name, string Text)> limits)
    {
        if (GroupOf(controller) is not { } group || !File.Exists(Path.Combine(hierarchies, controller, "cgroup.procs")))
        {
            return false;
        }

        try
        {
            Directory.CreateDirectory(group);
            return limits.All(limit => TryWrite(Path.Combine(group, limit.Name), limit.Text));
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Writes a file that the kernel creates. If the file does not exist, the host does not have the controller.</summary>
    internal static bool TryWrite(string file, string text)
    {
        try
        {
            if (!File.Exists(file))
            {
                return false;
            }

            File.WriteAllText(file, text);
            return true;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
