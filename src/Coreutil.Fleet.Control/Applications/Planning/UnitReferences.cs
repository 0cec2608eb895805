using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Finds the places where one unit file names other units.</summary>
public static partial class UnitReferences
{
    /// <summary>The settings whose words are units, by section.</summary>
    private static readonly Dictionary<string, string[]> _references = new()
    {
        ["Unit"] =
        [
            "After", "Before", "Requires", "Requisite", "Wants", "BindsTo", "BindTo", "PartOf", "Upholds", "Conflicts", "OnFailure",
            "OnSuccess", "PropagatesReloadTo", "ReloadPropagatedFrom", "PropagatesStopTo", "StopPropagatedFrom", "JoinsNamespaceOf",
        ],
        ["Service"] = ["Sockets"],
        ["Socket"] = ["Service"],
        ["Timer"] = ["Unit"],
        ["Path"] = ["Unit"],
        ["Install"] = ["Also", "WantedBy", "RequiredBy", "UpheldBy"],
        [XFleetRequirements.Section] = ["MachineOf", "X-ConditionMachineOf", "Conflicts", "X-Conflicts", "Replaces"],
    };

    public static bool AreIn(UnitOption option) => _references.GetValueOrDefault(option.Section, []).Contains(option.Name);

    /// <summary>Replaces each word, and keeps the quotes and line breaks.</summary>
    public static string Replace(string value, Func<string, string> replace) => Word().Replace(value, word => replace(word.Value));

    [GeneratedRegex("""([^\s"'\\]|\\x)+""")]
    private static partial Regex Word();
}
