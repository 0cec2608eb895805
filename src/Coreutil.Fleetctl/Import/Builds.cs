using Coreutil.Fleetctl.Loading;

namespace Coreutil.Fleetctl.Import;

/// <summary>Translates the key <c>build</c> of a service into a <c>.build</c> file.</summary>
internal sealed class Builds(ComposeValue project, ComposeValue service, Passwords passwords, ImportPlan plan)
{
    private static readonly (string Key, string Flag)[] _flags =
    [
        ("network", "network"), ("no_cache", "no-cache"), ("shm_size", "shm-size"), ("cache_from", "cache-from"), ("cache_to", "cache-to"),
        ("ssh", "ssh"), ("extra_hosts", "add-host"), ("labels", "label"),
    ];

    private readonly ComposeValue _build = service["build"];
    private readonly ContainerText _text = new(plan, BuildFile.Section);

    /// <summary>Returns the name of the file.</summary>
    public string Write()
    {
        _text.Add(_build, "ImageTag", service.Name.ToLowerInvariant(), prefix: "localhost/@APP@-");
        AddContext(_build["context"].RequiredText);
        Array.ForEach(_build["target"].Texts, stage => _text.Add(_build, "Target", stage));
        _text.AddWords(_build, "Pull", _build["pull"].IsTrue ? ["always"] : []);
        Array.ForEach(_build["args"].Entries, AddArgument);
        Array.ForEach(_build["secrets"].Items, AddSecret);
        Array.ForEach(_build["additional_contexts"].Entries, AddNamedContext);
        foreach (var (key, flag) in _flags.Select(one => (_build[one.Key], one.Flag)))
        {
            var values = key.IsMap ? key.Entries.Select(entry => $"{entry.Name}={entry.Text}") : key.Texts;
            _text.AddWords(key, "PodmanArgs", [.. values.Select(one => $"--{flag}={(flag == "add-host" ? one.Replace('=', ':') : one)}")]);
        }

        foreach (var key in ((ComposeValue[])[_build["platforms"], _build["tags"]]).Where(one => one.Texts.Length > 0))
        {
            plan.Note(key, "left out, because deploy builds only for the cluster");
        }

        plan.Files[Path.Combine(plan.Directory, service.Name + BuildFile.Extension)] = _text.ToString();
        return service.Name + BuildFile.Extension;
    }

    private void AddContext(string context)
    {
        string dockerfile = _build["dockerfile"].Text ?? "Dockerfile";
        if (_build["dockerfile_inline"].Text is { } inline)
        {
            dockerfile = Path.Combine(plan.Directory, $"{service.Name}.Dockerfile");
            plan.Files[dockerfile] = inline;
        }

        _text.Add(_build["context"], "SetWorkingDirectory", Relative(context));
        _text.Add(_build["dockerfile"], "File", Relative(Path.IsPathRooted(context) ? Path.Combine(context, dockerfile) : dockerfile));
    }

    private void AddArgument(ComposeValue argument)
    {
        string assignment = $"{argument.Name}={argument.Text}";
        bool isPrivate = passwords.AreIn(assignment);
        _text.AddWords(argument, "BuildArg", argument.IsSet && !isPrivate ? assignment : argument.Name);
        if (isPrivate)
        {
            plan.Note(argument, "the value may be a password, so it is not written: export this variable before each deployment");
        }
    }

    private void AddSecret(ComposeValue mount)
    {
        var secret = project["secrets"][mount["source"].RequiredText];
        string source = secret["file"].Text is { } path ? $"src={Relative(path)}" : $"env={secret["environment"].Text}";
        _text.AddWords(mount, "Secret", $"id={mount["target"].Text ?? secret.Name},{source}");
    }

    private void AddNamedContext(ComposeValue context)
    {
        _text.AddWords(context, "PodmanArgs", $"--build-context={context.Name}={Relative(context.RequiredText)}");
        if (context.RequiredText.StartsWith("service:", StringComparison.Ordinal))
        {
            plan.Refuse(context, "one build cannot use another: make that a stage of the Dockerfile, or leave out --build");
        }
    }

    /// <summary>The files then work in every checkout. A URL stays as it is.</summary>
    private string Relative(string path)
    {
        string relative = Path.IsPathRooted(path) ? Path.GetRelativePath(plan.Directory, path) : path;
        return relative is "file" or "unit" ? $"./{relative}" : relative;
    }
}
