using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>Declares flags. The HelpName is the default, which <see cref="Given"/> reads and the help shows.</summary>
internal static class Flag
{
    public static Option Switch(string name, string description, string standard = "false", params string[] aliases) =>
        new Option<bool>($"--{name}", aliases) { Description = description, HelpName = standard };

    public static Option Text(string name, string description, string standard = "", params string[] aliases) =>
        new Option<string>($"--{name}", aliases) { Description = description, HelpName = standard };

    public static Option Number(string name, string description, string standard = "0") =>
        new Option<long>($"--{name}") { Description = description, HelpName = standard };

    public static Option Duration(string name, string description, string standard) =>
        DurationOption.Create(description, $"--{name}", standard);
}
