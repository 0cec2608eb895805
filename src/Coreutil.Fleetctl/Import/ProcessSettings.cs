using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Import;

/// <summary>Translates the keys of a service that hold free text, and so may hold a password.</summary>
internal sealed class ProcessSettings(ComposeValue service, ContainerText unit, Passwords passwords, ImportPlan plan)
{
    private const string HealthVariable = "FLEET_HEALTH_COMMAND";
    private const int UsualHealthSeconds = 30;
    private const int LongestHealthSeconds = 60;
    private const int UsualHealthRetries = 3;

    private static readonly (string Key, string Setting)[] _healthKeys =
    [
        ("interval", "HealthInterval"), ("timeout", "HealthTimeout"), ("retries", "HealthRetries"), ("start_period", "HealthStartPeriod"),
    ];

    private readonly List<string> _secretLines = [];

    public void Add()
    {
        AddCommand(service["entrypoint"], service["command"]);
        Array.ForEach(service["environment"].Entries, AddVariable);
        AddHealthCheck(service["healthcheck"]);
        Array.ForEach(service["labels"].Entries, label => AddAssignment(label, "Label"));

        // Compose has merged these files into the labels.
        service["label_file"].Skip();
        Array.ForEach(service["logging"]["options"].Entries, option => AddAssignment(option, "LogOpt"));
        Array.ForEach(service["sysctls"].Entries, sysctl => AddAssignment(sysctl, "Sysctl"));
        if (_secretLines.Count > 0)
        {
            plan.AddSecret(service["environment"], $"{service.Name}.env", string.Concat(_secretLines));
            unit.AddLine("X-Fleet", $"CredentialEnvironmentFile=@APP@-{service.Name}.env");
        }
    }

    private static string FormatArray(string[] words) =>
        $"[{string.Join(", ", words.Select(word => $"\"{JsonEncodedText.Encode(word, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\""))}]";

    private void AddCommand(ComposeValue entrypoint, ComposeValue command)
    {
        string[] words = [.. entrypoint.Items.Concat(command.Items).Select(word => word.RequiredText)];
        if (passwords.AreIn(string.Join(' ', words)))
        {
            var key = passwords.AreIn(string.Join(' ', entrypoint.Texts)) ? entrypoint : command;
            plan.Refuse(key, "it seems to have a password: put that into 'environment', and use sh -c 'exec PROGRAM \"$$VARIABLE\"'");
        }
        else if (!entrypoint.IsSet)
        {
            unit.AddWords(command, "Exec", words);
        }
        else if (words.SkipWhile(word => word.Length == 0).ToArray() is [var program, .. var arguments])
        {
            unit.Add(entrypoint, "Entrypoint", program.Contains(' ') ? FormatArray([program]) : program);
            unit.AddWords(command.Or(entrypoint), "Exec", arguments);
        }
        else
        {
            plan.Refuse(entrypoint, "it is empty: name the program in 'command'");
        }
    }

    private void AddVariable(ComposeValue variable)
    {
        if (variable.Text is not { } value)
        {
            plan.Note(variable, "left out, because it has no value");
        }
        else if (passwords.IsHarmless(variable.Name, value))
        {
            unit.AddWords(variable, "Environment", $"{variable.Name}={value}");
        }
        else if (EnvironmentText.IsName(variable.Name))
        {
            AddSecretVariable(variable.Name, value);
        }
        else
        {
            // A secret cannot give a name such as discovery.type.
            AddAssignment(variable, "Environment");
        }
    }

    private void AddSecretVariable(string name, string value) => _secretLines.Add(EnvironmentText.FormatLine(name, value));

    private void AddAssignment(ComposeValue entry, string setting)
    {
        string assignment = $"{entry.Name}={entry.Text}";
        if (passwords.AreIn(assignment))
        {
            plan.Refuse(entry, "it seems to have a password, which no secret can give in this place: remove it, or use a file");
            return;
        }

        unit.AddWords(entry, setting, assignment);
    }

    private void AddHealthCheck(ComposeValue check)
    {
        var test = check["test"];
        switch (check["disable"].IsTrue ? ["NONE"] : test.Texts)
        {
            case ["NONE", ..]:
                check.Skip();
                unit.Add(check, "HealthCmd", "none");
                return;
            case ["CMD-SHELL", var script, ..]:
                AddHealthScript(test, script.Trim());
                break;
            case ["CMD", .. var words] when passwords.AreIn(string.Join(' ', words)):
                HideHealthScript(test, ShellWord.Join(words));
                break;
            case ["CMD", .. var words]:
                // Podman gives a list of one word to the shell.
                unit.Add(test, "HealthCmd", FormatArray(words.Length == 1 ? test.Texts : words));
                break;
            case [_, ..]:
                plan.Refuse(test, "write NONE, or CMD or CMD-SHELL with a command");
                break;
        }

        var replaced = ShortenInterval(check);
        foreach (var (key, setting) in _healthKeys.Where(one => check[one.Key].IsSet || replaced.ContainsKey(one.Key)))
        {
            unit.Add(check[key], setting, replaced.GetValueOrDefault(key) ?? check[key].RequiredText);
        }
    }

    /// <summary>
    /// Returns the values that replace a long interval, because Docker's first check comes only after it. More retries leave the program
    /// as much time as before.
    /// </summary>
    private Dictionary<string, string> ShortenInterval(ComposeValue check)
    {
        if (!GoDuration.TryParse(check["interval"].Text ?? "", out var interval) || interval.TotalSeconds <= LongestHealthSeconds)
        {
            return [];
        }

        bool hasRetries = int.TryParse(check["retries"].Text, CultureInfo.InvariantCulture, out int retries) && retries > 0;
        double seconds = interval.TotalSeconds * (hasRetries ? retries : UsualHealthRetries);
        plan.Note(check["interval"], $"deploy and routes wait for the first check, so this becomes {UsualHealthSeconds}s");
        return new() { ["interval"] = $"{UsualHealthSeconds}s", ["retries"] = $"{(int)Math.Ceiling(seconds / UsualHealthSeconds)}" };
    }

    private void AddHealthScript(ComposeValue test, string script)
    {
        if (passwords.AreIn(script))
        {
            HideHealthScript(test, script);
            return;
        }

        bool isPlain = ContainerText.FitsLine(script) && script[0] is not ('[' or '\'') && !script.Contains('\\');
        unit.Add(test, "HealthCmd", isPlain ? script : FormatArray(["/bin/sh", "-c", script]));
    }

    private void HideHealthScript(ComposeValue test, string script)
    {
        AddSecretVariable(HealthVariable, script);
        unit.Add(test, "HealthCmd", $"sh -c \"${HealthVariable}\" || exit 1");
        plan.Note(test, $"it seems to have a password, so the image's sh gets it from the secret variable {HealthVariable}");
    }
}
