namespace Coreutil.Fleet.Containers;

/// <summary>
/// What ufw's settings and its list of the user's rules say. Rules in its other files are unknown, so a closed port is only a suspicion.
/// </summary>
/// <param name="lines">The lines of ufw.conf, /etc/default/ufw and user.rules.</param>
public sealed class UfwRules(IEnumerable<string> lines)
{
    private const string RulePrefix = "### tuple ### ";

    private readonly string[] _lines = [.. lines.Select(line => line.Trim().Replace("\"", "", StringComparison.Ordinal))];

    public bool IsOn => _lines.Contains("ENABLED=yes");

    public bool DeniesOutgoing => IsOn && _lines.Any(line => line is "DEFAULT_OUTPUT_POLICY=DROP" or "DEFAULT_OUTPUT_POLICY=REJECT");

    private bool DeniesByDefault => IsOn && !_lines.Contains("DEFAULT_INPUT_POLICY=ACCEPT");

    private IEnumerable<string[]> Rules =>
        _lines.Where(line => line.StartsWith(RulePrefix, StringComparison.Ordinal)).Select(line => line[RulePrefix.Length..].Split(' '));

    /// <summary>True if no rule names the port, and none admits everybody. A rule for a load balancer alone counts as open.</summary>
    public bool Closes(int port) => DeniesByDefault && !Rules.Any(rule => Opens(rule, port));

    /// <summary>True if no rule has these addresses. A wider rule may still allow them.</summary>
    public bool LacksRuleFor(string network) => DeniesByDefault && !Rules.Any(rule => rule.Contains(network));

    /// <summary>
    /// A rule has an action, a protocol, the port and the address of the target, those of the source, and then a direction.
    /// </summary>
    private static bool Opens(string[] rule, int port)
    {
        if (rule is not [var action, "tcp" or "any", var ports, _, _, var source, .. var rest])
        {
            return false;
        }

        bool isAllowed = action.Split('_')[0] is "allow" or "limit";
        if (!isAllowed || !rest.Any(word => word.Split('_')[0] == "in"))
        {
            return false;
        }

        bool admitsEverybody = source is "0.0.0.0/0" or "::/0" && rest.Contains("in");
        return ports == "any" ? admitsEverybody : ports.Split(',').Any(range => HostFirewall.IsInRange(port, range, ':'));
    }
}
