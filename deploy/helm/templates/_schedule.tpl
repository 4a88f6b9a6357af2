{{/* A node with an invalid schedule or time zone does not start. values.schema.json checks a schedule's syntax and bounds, and this file the rest. */}}

{{/* Fails if a cron expression has an unknown name or a descending range, or matches no date. */}}
{{- define "myelin.checkSchedule" -}}
{{- if not (hasPrefix "@" .) -}}
  {{- $error := printf "The backup schedule %q is invalid: %%s. For a backup at 03:00 every day, use \"0 3 * * *\"" . -}}
  {{- $fields := regexSplit " +" (trim . | lower) -1 -}}
  {{- if eq (len $fields) 5 }}{{ $fields = prepend $fields "0" }}{{ end -}}
  {{- $matches := list -}}
  {{- range $i, $field := $fields -}}
    {{- $min := index (list 0 0 0 1 1 0) $i -}}
    {{- $max := index (list 59 59 23 31 12 7) $i -}}
    {{- $names := index (list "" "" "" "" "jan feb mar apr may jun jul aug sep oct nov dec" "sun mon tue wed thu fri sat") $i -}}
    {{- $text := ternary (replace "-sun" "-7" $field) $field (eq $i 5) -}}
    {{- range $n, $name := splitList " " $names | compact -}}
      {{- $text = regexReplaceAll (printf "(^|[-,])%s\\b" $name) $text (printf "${1}%d" (add $n $min)) -}}
    {{- end -}}
    {{- if regexMatch "[a-z]" $text }}{{ fail (printf $error (cat $field "has an unknown name")) }}{{ end -}}
    {{- $values := list -}}
    {{- range splitList "," $text -}}
      {{- $numbers := regexFindAll "[0-9]+" (replace "*" (printf "%d-%d" $min $max) .) -1 -}}
      {{- $from := first $numbers | atoi -}}
      {{- $to := rest $numbers | first | default (first $numbers) | atoi -}}
      {{- $step := ternary (last $numbers) "1" (contains "/" .) | atoi -}}
      {{- if gt $from $to }}{{ fail (printf $error (cat $field "has a descending range")) }}{{ end -}}
      {{- $values = concat $values (untilStep $from (add1 $to | int) $step) -}}
    {{- end -}}
    {{- $matches = append $matches $values -}}
  {{- end -}}
  {{- $hasDate := false -}}
  {{- range $day := index $matches 3 }}{{ range $month := index $matches 4 -}}
    {{- $hasDate = or $hasDate (le $day (index (list 0 31 29 31 30 31 30 31 31 30 31 30 31) $month)) -}}
  {{- end }}{{ end -}}
  {{- if not $hasDate }}{{ fail (printf $error "it matches no date") }}{{ end -}}
{{- end -}}
{{- end }}

{{/* Fails unless the argument is a time zone. Helm takes an unknown zone for UTC, and knows none on a machine without time zone data. */}}
{{- define "myelin.checkTimeZone" -}}
{{- $isUnknown := and (eq (dateInZone "MST" 0 .) "UTC") (ne (dateInZone "MST" 0 "Europe/Berlin") "UTC") -}}
{{- if and (not (has . (list "UTC" "Etc/UTC"))) (or $isUnknown (not (regexMatch "^[A-Z][A-Za-z]+/" .))) -}}
{{- fail (printf "The time zone %q is unknown. Use UTC, or an IANA name such as Europe/Berlin" .) -}}
{{- end -}}
{{- end }}
