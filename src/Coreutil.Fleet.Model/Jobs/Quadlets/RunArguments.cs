using System.Collections.Immutable;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <param name="Value">Null for a switch.</param>
public sealed record RunFlag(string Name, string? Value = null)
{
    public string[] Words => Value is null ? [Name] : [Name, Value];
}

/// <summary>The arguments of <c>podman run</c> before and after the image. The keys mean the same as in Quadlet.</summary>
public sealed record RunArguments(ImmutableList<RunFlag> Flags, ImmutableArray<string> Command)
{
    /// <param name="variables">Further values of <c>--env</c>. They prevail over those of the section.</param>
    public static RunArguments Of(ContainerSection section, IEnumerable<string> variables)
    {
        List<RunFlag> flags = [new("--name", section.Name), .. ContainerKeys.Rows.SelectMany(key => FlagsOf(key, section))];
        if (section.One("User") is { } user)
        {
            flags.Add(new("--user", section.One("Group") is { } group ? $"{user}:{group}" : user));
        }

        if (section.Notification is { } notification)
        {
            flags.Add(new("--sdnotify", notification));
        }

        var environment = section.All("Environment").Concat(variables).GroupBy(assignment => assignment.Split('=')[0]);
        flags.AddRange(environment.Select(same => new RunFlag("--env", same.Last())));

        // A dash marks a device that the machine may lack.
        var devices = section.All("AddDevice").Where(device => device is not ['-', .. var path] || Path.Exists(path.Split(':')[0]));
        flags.AddRange(devices.Select(device => new RunFlag("--device", device.TrimStart('-'))));
        flags.AddRange(section.All("PodmanArgs").Select(word => new RunFlag(word)));
        return new([.. flags], [.. section.All("Exec")]);
    }

    public IEnumerable<string> ValuesOf(string flag) => Flags.Where(one => one.Name == flag).Select(one => one.Value).OfType<string>();

    private static IEnumerable<RunFlag> FlagsOf(ContainerKey key, ContainerSection section)
    {
        if (key.Flag is not { } flag)
        {
            return [];
        }

        if (key.Form == KeyForm.Switch)
        {
            return section.IsOn(key.Name) ? [new(flag)] : [];
        }

        return section.All(key.Name).Distinct().Select(value => new RunFlag(flag, key.Format(value)));
    }
}
