using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleetctl.Setup.Options;

/// <summary>The words behind <c>--</c>, which go to <c>coreutil setup</c>. A later release may know more of them than this one.</summary>
internal sealed record PassedOptions(params string[] Words)
{
    /// <summary>The files on a host that the options name.</summary>
    public IEnumerable<string> Files
    {
        get
        {
            var etcd = new ExternalEtcdOptions();
            Option[] options = [etcd.Authorities, etcd.Certificate, etcd.Key, etcd.Password];
            return options.Select(option => ValueOf(option.Name)).OfType<string>();
        }
    }

    /// <summary>Returns the value of a given option, which is the next word for a switch. Null: it is not given.</summary>
    public string? ValueOf(string option)
    {
        string[] words = [.. Words.SelectMany(word => word.StartsWith('-') ? word.Split('=', 2) : [word]), ""];
        return Array.LastIndexOf(words, option) is >= 0 and var index ? words[index + 1] : null;
    }

    /// <summary>Returns null for a switch that is not given.</summary>
    public bool? IsOn(string option) => ValueOf(option) is { } value ? !value.Equals("false", StringComparison.OrdinalIgnoreCase) : null;

    /// <summary>Returns the words without an option and its value.</summary>
    public string[] Without(string option) =>
        [.. Words.Where((word, index) => word.Split('=')[0] != option && (index == 0 || Words[index - 1] != option))];

    /// <summary>Describes the first mistake that this release of <c>coreutil setup</c> would refuse on any host, or returns null.</summary>
    public string? FindError()
    {
        var (machine, setup, etcd) = (new MachineOptions(), new SetupOptions(), new ExternalEtcdOptions());
        var command = new Command("setup");
        Array.ForEach([.. machine.All, .. setup.All, .. etcd.All], command.Add);
        var parsed = command.Parse(Words, new ParserConfiguration { EnablePosixBundling = false, ResponseFileTokenReplacer = null });
        if (parsed.UnmatchedTokens is [var unknown, ..])
        {
            string? ofSwitch = Array.Find(Words, word => word.StartsWith('-') && word.EndsWith($"={unknown}", StringComparison.Ordinal));
            return ofSwitch is not null ? $"{ofSwitch}: give true or false" : DescribeUnknown(unknown.Split('=')[0], command);
        }

        if (parsed.Errors is [.., var last])
        {
            return last.Message;
        }

        return machine.FindError(parsed) ?? setup.FindError(parsed) ?? etcd.FindError(parsed);
    }

    private static string DescribeUnknown(string word, Command command)
    {
        if (word is "--release" or "--worker" or "--network" or "--dry-run" or "--downgrade" || !word.StartsWith('-'))
        {
            return $"{word} is no option of 'coreutil setup': hosts and the options of fleetctl go before --";
        }

        string? meant = Spelling.Nearest(word, command.Options.Select(option => option.Name));
        return $"'coreutil setup' has no option {word}{(meant is null ? ": see 'man 8 setup'" : $", did you mean {meant}?")}";
    }
}
