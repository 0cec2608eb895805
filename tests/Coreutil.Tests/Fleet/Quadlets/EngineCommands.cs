using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Supplies;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Quadlets;

internal static class EngineCommands
{
    public const string Unit = "web@1.service";

    public static AppletContext Silent => new()
    {
        Out = TextWriter.Null,
        Error = TextWriter.Null,
        In = TextReader.Null,
        InvokedAs = "",
        ExecutablePath = "",
        Environment = [],
    };

    public static UnitFile Stored(string lines) => ContainerSection.AsStored(new(UnitText.Read($"[Container]\nImage=web\n{lines}\n")));

    public static ApplicationSettings SettingsOf(string lines) => SettingsOf(Stored(lines));

    public static ApplicationSettings SettingsOf(UnitFile stored)
    {
        var (settings, mistake) = ApplicationSettings.Read(Unit, stored);
        Assert.Null(mistake);
        return settings;
    }

    public static string Load(
        UnitFile stored, ContainerEngine engine, int? port = null, ContainerVariables? secrets = null, ProvidedImage? image = null,
        bool hasSystemd = true, string? fetched = null, string? address = "10.0.0.1")
    {
        var supplies = new ContainerSupplies(
            new(engine, ["/bin/engine"]), [], secrets ?? new([], [], null), new("m1", address, hasSystemd))
        {
            Image = image ?? new(),
        };
        return LoadedText.Of(stored.Serialise(), SettingsOf(stored), new([], fetched, "/permit") { Container = supplies, Port = port });
    }

    /// <summary>Returns the arguments that the unit manager would give to the only command of a setting.</summary>
    public static string[] ArgumentsOf(string service, string setting = "ExecStart")
    {
        var file = new UnitFile([.. UnitFileReader.Read(service).Options.Select(placed => placed.Option)]);
        var variables = file.Values("Service", "Environment").SelectMany(line => EnvironmentText.ParseAssignments(line, Expand));
        var line = Assert.IsType<ExecLineResult.Parsed>(ExecLine.Parse(file.Values("Service", setting).Single(), Expand));
        return [.. ExecLine.Substitute(Assert.Single(line.Commands).Words.Skip(1), variables.ToDictionary())];

        static string Expand(string word) => Specifiers.Expand(word, Unit, new() { HostName = "n1" });
    }
}
