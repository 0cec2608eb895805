using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Completions;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// Creates scripts that complete commands, options and fixed values. Each script first finds its place, such as "etcdctl member add", in the words before the
/// cursor. It then offers the words of this place, or file names if the place has none.
/// </summary>
public static class CompletionScript
{
    /// <summary>A program with this hidden command gets the line up to the cursor, and prints further words.</summary>
    public const string LiveCommand = "x-complete";

    public static ImmutableArray<string> Shells { get; } = ["bash", "zsh", "fish"];

    /// <summary>The script for one of <see cref="Shells"/>. Null for any other shell.</summary>
    public static string? For(string shell, string program, Command root)
    {
        Place[] places = [.. Places(program, [root])];

        // The variables keep ssh from asking questions on the terminal.
        string? live = root.Subcommands.Any(command => command.Name == LiveCommand)
            ? $"env SSH_ASKPASS=false SSH_ASKPASS_REQUIRE=force {program} {LiveCommand} </dev/null 2>/dev/null --"
            : null;
        return shell switch
        {
            "bash" => Bash(program, places, live ?? ":"),
            "zsh" => Zsh(program, places, live ?? ":"),
            "fish" => Fish(program, places, live is null ? "" : $" -a '({live} (commandline -cp))'"),
            _ => null,
        };
    }

    // bash replaces only the part of a word from its last @ or colon on, which is $2.
    private static string Bash(string program, Place[] places, string live) =>
        $$"""
        _{{program}}() {
          local word place={{program}} option='' last=${COMP_WORDS[COMP_CWORD]#=}
          local -a before=("${COMP_WORDS[@]:1:COMP_CWORD-1}") offers=() flags=()
        {{FindPlace(places)}}
        {{FindOffers(places, word => word.Name)}}
          if [[ -z $option && $last == -* ]]; then
            offers=("${flags[@]}")
            [[ $last == -[a-z]?* ]] && last=-$last
          fi
          mapfile -t COMPREPLY < <(compgen -W "${offers[*]}" -- "$last")
          (( ${#offers[@]} )) && return
          local line=${COMP_LINE:0:COMP_POINT}
          last=${line##*[ =]}
          for word in $({{live}} "$line"); do COMPREPLY+=("${word#"${last%"$2"}"}"); done
        }
        complete -o default -F _{{program}} {{program}}

        """;

    // The last line lets the script work both as a file in fpath and with eval.
    private static string Zsh(string program, Place[] places, string live) =>
        $$"""
        #compdef {{program}}
        _{{program}}() {
          local word place={{program}} option=''
          local -a before=("${(@)words[2,CURRENT-1]}") offers=() flags=()
          compset -P 1 '-*=' && before+=("${IPREFIX%=}")
        {{FindPlace(places)}}
        {{FindOffers(places, word => ShellWord.Quote(word.Summary.Length == 0 ? word.Name : $"{word.Name}:{word.Summary}"))}}
          if [[ -z $option && $PREFIX == -* ]]; then
            offers=("${flags[@]}")
            [[ $PREFIX == -[a-z]?* ]] && PREFIX=-$PREFIX
          fi
          _describe {{program}} offers || compadd -- $({{live}} "${words[1,CURRENT]}") || _files
        }
        if [[ $funcstack[1] == _{{program}} ]]; then _{{program}} "$@"; else compdef _{{program}} {{program}}; fi

        """;

    /// <summary>The loop of bash and zsh. It also finds an option that still needs its value. bash passes the "=" of --name=value as a word.</summary>
    private static string FindPlace(Place[] places) =>
        $$"""
          for word in "${before[@]}"; do
            if [[ -n $option ]]; then
              [[ $word == '=' ]] || option=''
              continue
            fi
            [[ $word == -[a-z]?* ]] && word=-$word
            case "$place $word" in
              {{Patterns(places.Select(place => place.Name), '|')}}) place="$place $word" ;;
              {{Patterns(places.SelectMany(place => place.BeforeValues), '|')}}) option=" $word" ;;
            esac
          done
        """;

    private static string FindOffers(Place[] places, Func<Word, string> format)
    {
        var cases = places.SelectMany(place => place.Options.Where(option => Choices(option).Any())
            .Select(option => $"    {Patterns(place.With(option), '|')}) offers=({List(Choices(option))}) ;;\n")
            .Prepend($"    '{place.Name}') offers=({List(place.Words)}); flags=({List(place.Flags)}) ;;\n"));
        return $"  case \"$place$option\" in\n{string.Concat(cases)}  esac";

        string List(IEnumerable<Word> words) => string.Join(' ', words.Select(format));
    }

    private static string Fish(string program, Place[] places, string live)
    {
        var lines = places.SelectMany(place => place.Words.Select(word => $"-f -a {word.Name} -d {ShellWord.Quote(word.Summary)}")
            .Concat(place.Options.Select(option => FishOption(option, live)))
            .Concat(live.Length > 0 && place.Command.Arguments.Count > 0 ? [live] : [])
            // Go's flags may have one dash. fish finds such a word inside the names with two dashes.
            .Append($"-n 'commandline -ct | string match -qr ^-[a-z].' -a '{string.Join(' ', place.Flags.Select(flag => flag.Name))}'")
            .Select(offer => $"complete -c {program} -n '__{program}_is_at {place.Name}' {offer}\n"));
        return
            $$"""
            function __{{program}}_is_at
              set -l place {{program}}
              set -l option ''
              for word in (commandline -opc)[2..]
                if test -n "$option"
                  set option ''
                else if contains -- "$place $word" {{Patterns(places.Select(place => place.Name), ' ')}}
                  set place "$place $word"
                else if contains -- "$place $word" {{Patterns(places.SelectMany(place => place.BeforeValues), ' ')}}
                  set option $word
                end
              end
              test "$place" = "$argv"
            end
            {{string.Concat(lines)}}
            """;
    }

    private static string FishOption(Option option, string live)
    {
        string names = string.Join(' ', GoFlags.Names(option).Select(name => name.Length == 1 ? $"-s {name}" : $"-l {name}"));
        string choices = string.Join(' ', Choices(option).Select(choice => choice.Name));
        string value = GoFlags.IsBoolean(option) ? "" : choices.Length > 0 ? $" -x -a '{choices}'" : $" -r -F{live}";
        return $"{names}{value} -d {ShellWord.Quote(Listed.Summary(option))}";
    }

    private static IEnumerable<Place> Places(string name, ImmutableArray<Command> path) =>
        Listed.Commands(path[^1]).SelectMany(child => Places($"{name} {child.Name}", path.Add(child))).Prepend(new(name, path[^1], [.. Listed.Options(path)]));

    private static IEnumerable<Word> Choices(Symbol symbol) =>
        symbol is Option<bool> ? [] : symbol.GetCompletions(CompletionContext.Empty).Select(item => new Word(item.Label, ""));

    private static string Patterns(IEnumerable<string> texts, char separator) =>
        string.Join(separator, texts.DefaultIfEmpty("").Select(ShellWord.Quote));

    private sealed record Word(string Name, string Summary);

    private sealed record Place(string Name, Command Command, ImmutableArray<Option> Options)
    {
        public IEnumerable<Word> Words => Listed.Commands(Command).Select(child => new Word(child.Name, Listed.Summary(child))).Concat(Command.Arguments.SelectMany(Choices));

        public IEnumerable<Word> Flags => Options.Select(option => new Word(Listed.Names(option).First(), Listed.Summary(option)));

        /// <summary>This place, followed by each option that takes a value.</summary>
        public IEnumerable<string> BeforeValues => Options.Where(option => !GoFlags.IsBoolean(option)).SelectMany(With);

        public IEnumerable<string> With(Option option) => Listed.Names(option).Select(name => $"{Name} {name}");
    }
}
