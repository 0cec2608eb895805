using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>Reads the container of one unit by the rows of <see cref="ContainerKeys"/>.</summary>
public sealed partial class ContainerSection
{
    /// <summary>The section in a <c>.container</c> file.</summary>
    public const string Typed = "Container";

    /// <summary>The section in the stored service. A service that Quadlet has made has [X-Container], and must stay as it is.</summary>
    public const string Stored = "X-Fleet-Container";

    private readonly string _unit;
    private readonly UnitFile _file;

    private ContainerSection(string unit, UnitFile file)
    {
        (_unit, _file) = (unit, file);
        KeyOfPodman = ContainerKeys.Rows.FirstOrDefault(key => All(key.Name).Any(key.NeedsPodman))?.Name;
    }

    /// <summary>The first key with a value that Docker does not know, or null.</summary>
    public string? KeyOfPodman { get; }

    public string Name => One("ContainerName") ?? LocalName.Derive(UnitName.WithoutSuffix(_unit));

    public IEnumerable<ContainerVolume> Volumes => All("Volume").Select(ContainerVolume.Parse);

    public IEnumerable<string> NamedVolumes => Volumes.Where(volume => volume.IsNamed).Select(volume => volume.Source);

    public IEnumerable<string> NamedNetworks =>
        All("Network").Select(ContainerNetwork.Parse).Where(network => network.IsNamed).Select(network => network.Name);

    public bool HasOwnNetwork => !All("Network").Contains("host");

    /// <summary>A template has only the secrets that all its instances have.</summary>
    public IEnumerable<ContainerSecret> Secrets => All("Secret").Select(ContainerSecret.Parse).OfType<ContainerSecret>()
        .Where(secret => !secret.Name.Contains("%i", StringComparison.Ordinal));

    /// <summary>The single TCP ports that <c>PublishPort=</c> takes on all addresses of the machine.</summary>
    public IEnumerable<int> PublishedPorts => FixedPorts.Where(one => one.Address is "" or "0.0.0.0" or "[::]").Select(one => one.Port);

    /// <summary>The single TCP ports of the machine in <c>PublishPort=</c>. The address is empty if the line names none.</summary>
    public IEnumerable<(string Address, int Port)> FixedPorts =>
        from line in All("PublishPort")
        let match = FixedPort().Match(line)
        where match.Success
        select (match.Groups["address"].Value, int.Parse(match.Groups["port"].Value, CultureInfo.InvariantCulture));

    /// <summary>The values of <c>PublishPort=</c> that name no address, as they are written, each with what follows an address.</summary>
    public IEnumerable<(string Line, string Ports)> BarePorts =>
        from line in _file.ListValues(Stored, "PublishPort")
        let parts = line.Split(':')
        where parts.Length < 3 || parts[0].Length == 0
        select (line, $"{(parts.Length > 1 ? parts[^2] : "")}:{parts[^1]}");

    /// <summary>The value of Podman's <c>--sdnotify</c>, or null.</summary>
    public string? Notification
    {
        get
        {
            if (_file.Value("Service", "Type") == "oneshot")
            {
                return null;
            }

            return IsOn("Notify") ? "container" : All("Notify").FirstOrDefault(value => value == "healthy");
        }
    }

    public bool HasCheck => One("HealthCmd") is not (null or "none");

    /// <inheritdoc cref="DockerArguments.WordsOf"/>
    public string[]? CheckAsList => One("HealthCmd") is { } check ? DockerArguments.WordsOf(check) : null;

    /// <summary>Names the copy of the image that has <see cref="CheckAsList"/> built in, while the container runs.</summary>
    public string TagWithCheck =>
        $"{PinnedImage.OwnPrefix}with-check:{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Name)))[..24]}";

    /// <summary>Returns null for a unit without the section.</summary>
    public static ContainerSection? Of(string unit, UnitFile file) => file.HasSection(Stored) ? new(unit, file) : null;

    /// <summary>Gives the section of a <c>.container</c> file its stored name.</summary>
    public static UnitFile AsStored(UnitFile typed) =>
        new([.. typed.Options.Select(option => option.Section == Typed ? option with { Section = Stored } : option)]);

    /// <summary>Returns the values. The specifiers of the unit's name are replaced, and the others are left to the unit manager.</summary>
    public IEnumerable<string> All(string name)
    {
        var key = ContainerKeys.Find(name) ?? throw new ArgumentException($"{name} has no row", nameof(name));
        var lines = _file.ListValues(Stored, name);
        var counting = key.Form is KeyForm.Lines or KeyForm.Words ? lines : lines.TakeLast(1);
        return counting.SelectMany(line => key.Split(line) ?? []).Select(Expand);
    }

    public string? One(string name) => All(name).FirstOrDefault();

    public bool IsOn(string name) => One(name) is { } value && ContainerKey.ParseSwitch(value) == true;

    internal string Expand(string value) => Specifier().Replace(value, specifier => specifier.Value switch
    {
        "%n" => _unit,
        "%N" => UnitName.WithoutSuffix(_unit),
        "%p" => UnitName.Prefix(_unit),
        "%i" when !UnitName.IsTemplate(_unit) => UnitName.Instance(_unit),
        var other => other,
    });

    [GeneratedRegex("%.")]
    private static partial Regex Specifier();

    [GeneratedRegex(@"\A((?<address>[0-9.]+|\[[0-9A-Fa-f:.]+\]):)?(?<port>[1-9][0-9]{0,4}):[0-9]+(/tcp)?\z")]
    private static partial Regex FixedPort();
}
