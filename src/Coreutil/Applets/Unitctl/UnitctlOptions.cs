using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor;

namespace Coreutil.Applets.Unitctl;

/// <summary>The options of systemctl. Every command accepts all of them, before or after its name, and ignores those that do not apply.</summary>
internal sealed class UnitctlOptions(AppletContext context)
{
    public Option<string> StateDirectory { get; } = new("--state-dir")
    {
        Description = $"the state directory of unitd ({UnitdApplet.StateDirectoryVariable})",
        DefaultValueFactory = _ => context.Variable(UnitdApplet.StateDirectoryVariable) ?? UnitdApplet.DefaultStateDirectory,
    };

    public Option<bool> All { get; } = new("--all", "-a") { Description = "list inactive units too; show empty properties" };

    public Option<string[]> Types { get; } = new("--type", "-t") { Description = "list units of these types, or load states, separated by commas" };

    public Option<string[]> States { get; } = new("--state") { Description = "list units in these load, active or sub states, separated by commas" };

    public Option<bool> Failed { get; } = new("--failed") { Description = "the same as --state=failed" };

    public Option<bool> HasNoLegend { get; } = new("--no-legend") { Description = "do not print titles, legend and hints" };

    public Option<string> Legend { get; } = new("--legend") { Description = "print titles, legend and hints: yes or no" };

    public Option<bool> IsPlain { get; } = new("--plain") { Description = "print lists without dots" };

    public Option<bool> IsFull { get; } = new("--full", "-l") { Description = "do not fit lists and status into the terminal" };

    public Option<bool> IsQuiet { get; } = new("--quiet", "-q") { Description = "print less" };

    public Option<bool> IsNotWaiting { get; } = new("--no-block") { Description = "do not wait until the operation is finished" };

    public Option<bool> IsNow { get; } = new("--now") { Description = "start or stop the unit in addition to enabling or disabling it" };

    public Option<bool> IsForced { get; } = new("--force", "-f") { Description = "when enabling or masking, replace links that are in the way" };

    public Option<int> Lines { get; } = new("--lines", "-n") { Description = "number of journal entries to show", DefaultValueFactory = _ => 10 };

    public Option<string[]> Properties { get; } = new("--property", "-p") { Description = "show only these properties, separated by commas" };

    public Option<string[]> PropertyValues { get; } = new("-P") { Description = "the same as --value --property=" };

    public Option<bool> IsValueOnly { get; } = new("--value") { Description = "print the values only" };

    public Option<string> Signal { get; } = new("--signal", "-s") { Description = "which signal to send", DefaultValueFactory = _ => "SIGTERM" };

    public Option<string> Who { get; } = new("--kill-whom", "--kill-who") { Description = "processes to signal: main, control or all", DefaultValueFactory = _ => "all" };

    public void AddTo(Command root)
    {
        foreach (var option in (Option[])[StateDirectory, All, Types, States, Failed, HasNoLegend, Legend, IsPlain, IsFull, IsQuiet, IsNotWaiting, IsNow, IsForced, Lines, Properties, PropertyValues, IsValueOnly, Signal, Who])
        {
            option.Recursive = true;
            root.Add(option);
        }

        // Scripts pass these options to systemctl. They have no effect here, because unitctl has no pager, no password prompt and only one manager.
        foreach (string name in (string[])["--no-pager", "--no-ask-password", "--system", "--no-warn"])
        {
            root.Add(new Option<bool>(name) { Recursive = true });
        }
    }
}
