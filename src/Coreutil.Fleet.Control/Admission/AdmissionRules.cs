using Coreutil.Fleet.Admission.DataRules;
using Coreutil.Fleet.Admission.Guests;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Admission.Rules;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Admission;

/// <summary>Judges the state that a command would produce. Each command that creates, changes or removes units asks here.</summary>
public static class AdmissionRules
{
    // The first refusal is reported, so a rule that knows a cause comes before those that see its effects.
    private static readonly (IAdmissionRule Rule, string Code)[] _rules =
    [
        (new OwnerRule(), ErrorCode.OtherApp),
        (new NativeFleetdRule(), ErrorCode.TooOld),
        (new HandoverRule(), ErrorCode.DataInUse),
        (new SuccessorRule(), ErrorCode.DataInUse),
        (new LiveDataRule(), ErrorCode.DataInUse),
        (new AppDataRule(), ErrorCode.DataInUse),
        (new FormerAppRule(), ErrorCode.OtherApp),
        (new AdoptionRule(), ErrorCode.DataLeftBehind),
        (new ForgottenAdoptionRule(), ErrorCode.DataLeftBehind),
        (new UnadoptedVolumeRule(), ErrorCode.DataLeftBehind),
        (new TwinRule(), ErrorCode.OtherApp),
        (new AddressRule(), ErrorCode.AddressInUse),
        (new IngressPortRule(), ErrorCode.AddressInUse),
        (new ContainerEngineRule(), ErrorCode.NoMachine),
        (new MissingSecretRule(), ErrorCode.SecretMissing),
        (new LostPasswordRule(), ErrorCode.PasswordLost),
        (new PasswordBypassRule(), ErrorCode.PasswordLost),
        (new ConnectRule(), ErrorCode.ServiceMissing),
        (new GuestRule(), ErrorCode.SharedWithPreview),
        (new ContainerNameRule(), ErrorCode.AddressInUse),
        (new SurgeRule(), ErrorCode.AddressInUse),
        (new SharedDataRule(), ErrorCode.DataInUse),
        (new SiblingDataRule(), ErrorCode.DataLeftBehind),
        (new ContainerTieRule(), ErrorCode.Invalid),
        (new SplitDataRule(), ErrorCode.AddressInUse),
        (new AbsentDataRule(), ErrorCode.DataUnreachable),
        (new PlacementRule(), ErrorCode.DataLeftBehind),
        (new LeftDataRule(), ErrorCode.DataLeftBehind),
        (new ImageVolumeRule(), ErrorCode.DataLeftBehind),
        (new BackupRule(), ErrorCode.Conflict),
        (new LostProtectionRule(), ErrorCode.Conflict),
        (new MembersOnlyRule(), ErrorCode.NoMachine),
        (new OpenPortRule(), ErrorCode.NoMachine),
        (new ProgramPathRule(), ErrorCode.NoMachine),
    ];

    /// <summary>A violation that exists already is only a warning, so that such a cluster can still be deployed and repaired.</summary>
    public static Verdict Judge(Proposal proposal)
    {
        var after = Outcome.After(proposal);
        var before = new Lazy<Outcome>(() => Outcome.Before(proposal));
        var warnings = new List<string>();
        foreach (var (rule, code) in _rules)
        {
            var known = new Lazy<HashSet<string>>(() => [.. rule.Find(before.Value).Select(violation => violation.Key)]);
            var tolerated = new List<string>();
            foreach (var violation in rule.Find(after))
            {
                bool isNew = violation.Weight == Weight.IfNew && !known.Value.Contains(violation.Key);
                if (isNew || violation.Weight == Weight.Always)
                {
                    return new(violation.Text) { Unit = violation.Unit, Code = code };
                }

                tolerated.Add(violation.Text);
            }

            warnings.AddRange(tolerated.Distinct().Take(rule.MostWarnings));
        }

        return new() { Warnings = [.. warnings.Distinct()] };
    }
}
