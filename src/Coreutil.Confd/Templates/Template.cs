using System.Collections.Immutable;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Templates;

/// <summary>A parsed template file, like in Go's text/template. The same input always produces the same output.</summary>
internal sealed class Template
{
    private readonly Dictionary<string, TemplateFunction> _functions;
    private readonly Dictionary<string, Definition> _definitions = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _faults = new(StringComparer.Ordinal);
    private readonly Delimiters _delimiters;
    private readonly IncludedFiles? _files;

    /// <summary>The template of the resource. An included file can call its definitions and partials.</summary>
    private readonly Template _main;

    /// <summary>The included files by the names that asked for them. Null: there is no such file.</summary>
    private readonly Dictionary<string, Template?> _included;

    private Template(
        TemplateSource source, Dictionary<string, TemplateFunction> functions, Delimiters delimiters, IncludedFiles? files,
        GoVersion version, Template? main)
    {
        Name = GoText.FromUtf16(source.Name);
        Version = version;
        _functions = functions;
        _delimiters = delimiters;
        _files = files;
        _main = main ?? this;
        _included = main?._included ?? new(StringComparer.Ordinal);
        Add(source);
    }

    /// <summary>The file's base name, which error messages contain.</summary>
    public string Name { get; }

    public GoVersion Version { get; }

    /// <summary>Parses a template. Throws <see cref="TemplateException"/> with Go's text if it is invalid. Builtins are always available.</summary>
    /// <param name="name">The file's base name.</param>
    /// <param name="bytes">The file.</param>
    /// <param name="functions">The functions that the template can call.</param>
    /// <param name="delimiters">The delimiters of actions. Null: the default ones.</param>
    /// <param name="partials">Files whose templates can be called. An invalid partial is an error only if it is called.</param>
    /// <param name="files">Further files for <c>include</c>, which are read when it names them.</param>
    /// <param name="version">The language of all these files.</param>
    public static Template Parse(
        string name, ReadOnlySpan<byte> bytes, IEnumerable<TemplateFunction> functions,
        Delimiters? delimiters = null, IEnumerable<TemplateSource>? partials = null, IncludedFiles? files = null,
        GoVersion version = GoVersion.OfUpstream)
    {
        var byName = new Dictionary<string, TemplateFunction>(StringComparer.Ordinal);
        foreach (var function in Builtins.All.Concat(functions))
        {
            byName[function.Name] = function;
        }

        var source = new TemplateSource(name, bytes.ToArray());
        var template = new Template(source, byName, delimiters ?? Delimiters.Default, files, version, main: null);
        foreach (var partial in partials ?? [])
        {
            template.AddPartial(partial);
        }

        return template;
    }

    /// <summary>Executes the template. If it throws <see cref="TemplateException"/>, there is no output.</summary>
    public byte[] Execute(Value data, long mostSteps = Limits.MostSteps, long mostHeld = Limits.MostHeld) =>
        GoText.ToBytes(new Evaluator(this, mostSteps, mostHeld).Run(data));

    public Definition? Find(string name) => _definitions.GetValueOrDefault(name) ?? _main._definitions.GetValueOrDefault(name);

    /// <summary>Returns the file that <c>include</c> means by this name, or null if it means a definition or partial.</summary>
    /// <exception cref="FunctionException">The name means nothing, or the file is unreadable or invalid.</exception>
    public Template? FindIncluded(string name)
    {
        bool isDefined = Find(name) is not null || FaultOf(name) is not null;
        if (isDefined && _files is not { ComeFirst: true })
        {
            return null;
        }

        if (!_included.TryGetValue(name, out var file))
        {
            file = _included[name] = _files?.Find(GoText.ToUtf16(name)) is { } source ? ParseIncluded(source) : null;
        }

        return file is not null || isDefined
            ? file
            : throw new FunctionException($"template {GoText.Quote(name)} not defined, and neither templates nor partials has such a file");
    }

    /// <summary>Returns the calls that always fail, in this file and in those that it includes by a constant name.</summary>
    /// <remarks>A call in a branch, loop or definition of this file is conditional, because it may never run.</remarks>
    public List<(string Text, bool IsConditional)> CheckCalls()
    {
        var faults = new List<(string, bool)>();
        var seen = new HashSet<string>(StringComparer.Ordinal);
        var waiting = new Queue<Template>([this]);
        while (waiting.TryDequeue(out var template))
        {
            foreach (var (word, constant, depth) in template.Calls())
            {
                try
                {
                    if (template.CheckCall(word.Text, constant) is { } file && seen.Add(file.Name))
                    {
                        waiting.Enqueue(file);
                    }
                }
                catch (FunctionException fault)
                {
                    string text = GoText.ToUtf16($"template: {template.Name}:{word.Line}: {word.Text}: {fault.Message}");
                    faults.Add((text, template == this && depth > 0));
                }
            }
        }

        return faults;
    }

    /// <summary>Returns why the partial with this name is invalid, or null.</summary>
    public string? FaultOf(string name) => _main._faults.GetValueOrDefault(name);

    public TemplateFunction Function(string name) => _functions[name];

    /// <summary>The names of functions and the word <c>template</c>, each with its first argument if that is a constant text.</summary>
    private IEnumerable<(Token Word, string? Constant, int Depth)> Calls()
    {
        Token[] words = [.. Lexer.Tokenize(_definitions[Name].Text, _delimiters).Where(token => token.Kind != TokenKind.Space)];
        int depth = 0;
        var previous = TokenKind.Text;
        foreach (var (word, next) in words.Zip(words.Skip(1)))
        {
            switch (word.Kind)
            {
                case TokenKind.If or TokenKind.With when previous != TokenKind.Else:
                case TokenKind.Range or TokenKind.Define or TokenKind.Block:
                    depth++;
                    break;
                case TokenKind.End:
                    depth--;
                    break;
                case TokenKind.Identifier or TokenKind.Template:
                    yield return (word, ConstantOf(next), depth);
                    break;
            }

            previous = word.Kind;
        }
    }

    private static string? ConstantOf(Token token) =>
        token.Kind is TokenKind.String or TokenKind.RawString ? GoUnquote.Text(token.Text) : null;

    /// <summary>Returns the file that the call includes, or null.</summary>
    /// <exception cref="FunctionException">The call always fails.</exception>
    private Template? CheckCall(string word, string? constant)
    {
        if (word == "template" && constant is not null && Find(constant) is null && FaultOf(constant) is null)
        {
            throw new FunctionException($"{GoText.Quote(constant)} is neither defined nor a partial");
        }

        _functions.GetValueOrDefault(word)?.Check?.Invoke(constant);
        return word == "include" && constant is not null ? FindIncluded(constant) : null;
    }

    private Template ParseIncluded(TemplateSource source)
    {
        try
        {
            return new Template(source, _functions, _delimiters, _files, Version, _main);
        }
        catch (TemplateException bad)
        {
            throw new FunctionException(GoText.FromUtf16(bad.Message), bad);
        }
    }

    /// <summary>Adds the templates of a file. The file's own definitions have priority over partials, and earlier partials over later ones.</summary>
    private void Add(TemplateSource source)
    {
        string file = GoText.FromUtf16(source.Name);
        string text = GoText.FromBytes(source.Bytes);
        foreach (var (name, body) in Parser.Parse(file, text, _delimiters, _functions.Keys, Version))
        {
            _definitions.TryAdd(name, new Definition(file, text, body));
        }
    }

    private void AddPartial(TemplateSource partial)
    {
        try
        {
            Add(partial);
        }
        catch (TemplateException bad)
        {
            _faults[GoText.FromUtf16(partial.Name)] = GoText.FromUtf16(bad.Message);
        }
    }
}

/// <summary>A template file: its base name for error messages, and its content.</summary>
internal sealed record TemplateSource(string Name, byte[] Bytes);

/// <summary>A named template with the file that defines it. The file's text is needed to convert positions to lines and columns.</summary>
internal sealed record Definition(string File, string Text, ImmutableArray<Node> Body);
